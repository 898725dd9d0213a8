import StellarState
import Testing

struct DiskMarkTests {
    private func run(_ number: Int) -> String { "\(1_000_000_000_000_000 + number)" }

    @Test func aCopyLacksTheLaterMarksOfTheOriginal() throws {
        var original = DiskMarks()
        original.advance(beginning: run(1))
        let shared = try #require(original.latest)
        var copy = DiskMarks(text: original.text + "damaged\n")
        original.advance()
        copy.advance(beginning: run(2))
        #expect(original.contains(shared) && copy.contains(shared))
        let (ofOriginal, ofCopy) = (try #require(original.latest), try #require(copy.latest))
        #expect(!copy.contains(ofOriginal) && !original.contains(ofCopy))
    }

    @Test func aForgottenMarkRaisesNoAlarm() {
        var marks = DiskMarks()
        for number in 1...2500 { marks.advance(beginning: run(number)) }
        #expect(marks.contains(DiskMark(run: run(1), count: 1)))
        #expect(!marks.contains(DiskMark(run: run(0), count: 2400)))
    }
}
