import StellarCore
import Testing

@testable import StellarRuntime

struct AppArmorProfileTests {
    @Test(arguments: [("nothing", true), ("abi <", true), ("vsock", false)])
    func theBestFormThatTheParserKnowsIsLoaded(unknown: String, deniesSockets: Bool) async {
        var loaded: [String] = []
        let result: Void? = try? await AppArmorProfile.loadFirst { text in
            guard !text.contains(unknown) else { throw StellarError(.invalidArgument, "syntax error") }
            loaded.append(text)
        }
        #expect(loaded.count == 1 && loaded[0].contains("deny mount,"))
        #expect(loaded.joined().contains("deny network alg, deny network vsock,") == deniesSockets)
        #expect((result != nil) == deniesSockets)
    }
}
