@testable import StellarCore

@Sendable func fuzzSecrets(_ input: [UInt8]) {
    let text = String(decoding: input, as: UTF8.self)
    let restored = Secret.expand(text) { Array("secret://\($0)".utf8) }
    require(restored.elementsEqual(text.utf8), "expansion changes only references")
    require(input.contains(UInt8(ascii: "@")) || text.maskingURLPasswords == text, "only passwords are masked")
    _ = text.maskingURLPasswords
    let uses = SecretURLPart.uses(in: text)
    require(uses.map(\.name) == Secret.references(in: text), "each reference gets a part")
    _ = uses.first?.part?.accepts(input, mayBeEncoded: true)
    _ = Secret.reference(inFile: input)
}
