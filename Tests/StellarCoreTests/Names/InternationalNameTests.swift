import Testing

@testable import StellarCore

struct InternationalNameTests {
    /// Registered names, and samples of RFC 3492, section 7.1.
    @Test(arguments: [
        ("Bücher.example", "xn--bcher-kva.example"), ("münchen.de", "xn--mnchen-3ya.de"), ("例え.jp", "xn--r8jz45g.jp"),
        ("他们为什么不说中文", "xn--ihqwcrb4cv8a8dqg056pqjye"), ("ü.ü", "xn--tda.xn--tda"),
        ("пример.рф", "xn--e1afmkfd.xn--p1ai"),
    ])
    func namesAreEncoded(_ name: String, _ ascii: String) { #expect(InternationalName.ascii(name) == ascii) }

    @Test(arguments: ["ü b", "ü/..", "☃.net", "a..ü", "", String(repeating: "ü", count: 64), "ü\u{0}", "ü:80"])
    func rejectsInvalidInternationalNames(_ name: String) { #expect(InternationalName.ascii(name) == nil) }

    @Test func endpointHostIsStoredAsPunycode() throws {
        let endpoint = #"{"service":"x","port":1,"protocol":"http","host":"*.bücher.example"}"#
        let app = try AppFile.parse(#"{"name":"a","services":[{"name":"b","image":"c","endpoints":[\#(endpoint)]}]}"#)
        #expect(app.services[0].endpoints[0].host == "*.xn--bcher-kva.example")
    }
}
