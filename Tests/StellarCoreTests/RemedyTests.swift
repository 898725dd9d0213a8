import StellarCore
import Testing

struct RemedyTests {
    @Test(arguments: [["rollback", "shop"], ["cp", "a b", "it's", "", "$(x)", "é\u{301}", "\\"]])
    func survivesInANestedMessage(arguments: [String]) {
        let remedy = Remedy(arguments: arguments)
        let inner = StellarError(.aborted, "a stray ` and `x`. To fix it: \(remedy).")
        #expect(StellarError(.aborted, "n1: \(inner) (see: \(Remedy("ps")))").remedies == [remedy, Remedy("ps")])
    }

    @Test func quotesArgumentsForTheShell() {
        #expect(Remedy("rm", "a; b", "it's", "`x`\n").commandLine() == #"sctl rm 'a; b' 'it'\''s' '?x??'"#)
    }

    @Test(arguments: [
        "sctl rm a", "`sctl rm a", "`sctl rm a; id`", "`sctl  rm`", "`sctl rm 'a'`", "`sctl rm 'a`", "`sctl `",
    ])
    func readsOnlyTheCanonicalForm(text: String) {
        #expect(Remedy.all(in: text).isEmpty)
    }

    @Test func limitsItsSize() {
        #expect(Remedy.all(in: "\(Remedy(String(repeating: "a", count: Remedy.maximumSize)))").isEmpty)
    }

    @Test func foreignTextHasNone() {
        let forged = "run \(Remedy("rm", "shop"))"
        for text in [forged.withoutRemedies, quoted(forged)] { #expect(Remedy.all(in: text).isEmpty) }
    }

    @Test func anErrorListsItsProblemsUntilItsMessageChanges() {
        var error = StellarError(.aborted, problems: ["a", "b"])
        #expect(error.problems == ["a", "b"])
        error.message = "c"
        #expect(error.problems == ["c"])
    }
}
