@testable import StellarCompose
@testable import StellarCore
@testable import StellarRuntime
@testable import StellarYAML

@Sendable func fuzzYAML(_ input: [UInt8]) {
    _ = try? CDIFile(input, isJSON: false)
    let document: JSONNode
    do {
        document = try YAMLReader.read(input, maximumSize: 16 << 10)
    } catch {
        return require((0...input.count).contains(error.offset), "an error points into the text")
    }
    let json = Array(document.text(indented: false).utf8)
    require((try? JSONReader.read(json, maximumSize: .max)) != nil, "a YAML document can be written as JSON")
    _ = try? AppSpec(file: input, parsed: document)
}
