import StellarCompose
import StellarCore
import Testing

@testable import StellarCLI

struct YAMLTests {
    @Test func quotesAmbiguousStrings() throws {
        let json = #"""
            {"name": "shop", "empty": [], "none": {}, "flag": true, "count": 3, "word": "no", "number": "12",
             "text": "a: b\n", "list": [{"a": 1, "b": [2, 3]}, ["x"], "z"]}
            """#
        let node = try JSONReader.read(Array(json.utf8), maximumSize: .max)
        #expect(
            YAML.text(node) == #"""
                name: shop
                empty: []
                none: {}
                flag: true
                count: 3
                word: "no"
                number: "12"
                text: "a: b\n"
                list:
                  - a: 1
                    b:
                      - 2
                      - 3
                  - - x
                  - z

                """#
        )
    }
}
