import StellarCore
import Testing

struct PathTests {
    @Test func aPathIsSplitAtEachSlash() {
        #expect("//a/./b/../".pathParts == ["a", "b", ".."] && "".pathParts.isEmpty)
        #expect("\u{600}/../\u{301}x".pathParts == ["\u{600}", "..", "\u{301}x"])
        #expect("/\u{301}".isAbsolutePath && "\u{600}/".hasSlash && !"a".hasSlash && !"".isAbsolutePath)
    }

    @Test(arguments: [
        ("/a/b", "/a/", true), ("/a/\u{301}", "/a", true), ("a", "", true), ("/a", "/a", false), ("/ab", "/a", false),
    ])
    func detectsPathInsideDirectory(path: String, folder: String, isBelow: Bool) {
        #expect(path.isPath(below: folder) == isBelow)
    }
}
