import StellarPlanning
import StellarTestKit
import Testing

struct OmittedIfEmptyTests {
    private struct Sample: StoredValue {
        @OmittedIfEmpty var flag = false
        @OmittedIfEmpty var counts: [String: Int] = [:]
        @OmittedIfEmpty var names: Set<String> = []
    }

    @Test func onlyFieldsWithAValueAreStored() throws {
        let full = Sample(flag: true, counts: ["a": 1], names: ["b"])
        for (sample, text) in [(Sample(), "{}"), (full, #"{"counts":{"a":1},"flag":true,"names":["b"]}"#)] {
            #expect(String(decoding: sample.encoded, as: UTF8.self) == text)
            try expectEqual(Sample(decoding: Array(text.utf8)), sample)
        }
    }
}
