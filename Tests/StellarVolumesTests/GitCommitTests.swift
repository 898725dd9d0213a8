import StellarCore
import StellarTestKit
import StellarTransfer
import Testing

struct GitCommitTests {
    /// The new times make Git compare the files' content.
    private static let setup = """
        commit() { git add .; git -c user.name=a -c user.email=a@a.test commit -qm change; }
        filter() { echo "* filter=$1" > .git/info/attributes; git config "filter.$1.$2" "$0/evil"; }
        cd $0; echo "touch $0/ran; cat" > evil; chmod +x evil
        git init -q; git init -q module; mkdir app; echo 1 | tee app/file > module/file
        (cd module; commit); commit; touch -t 200101010000 app/file module/file
        """

    @Test(
        arguments: [
            ("touch app/untracked", ""),
            ("echo 2 > app/file", "-dirty"),
            ("touch app/new; git add app", "-dirty"),
            ("git rm -rq --cached app; echo app > .gitignore; commit", nil),
            ("git config core.fsmonitor $0/evil; cp evil .git/hooks/post-index-change", ""),
            ("filter A.b clean; git config filter.A.b.required true", ""),
            ("filter a process", ""),
            ("filter a clean; mv .git/config .git/more; git config include.path more", ""),
            ("(cd module; filter a clean)", ""),
            ("filter a=b clean", nil),
        ] as [(String, String?)]
    )
    func readsTheCommitWithoutRunningTheProjectsPrograms(change: String, suffix: String?) async throws {
        try await TemporaryDirectory.with { directory in
            let head = try await ChildProcess.check(
                "sh",
                ["-ec", "\(Self.setup); \(change); git rev-parse HEAD", directory]
            )
            let commit = GitCommit.checkedOut(in: "\(directory)/app")
            #expect(commit?.description == suffix.map { "\(head.dropLast())\($0)" })
            _ = try await ChildProcess.check("test", ["!", "-e", "\(directory)/ran"])
        }
    }

    @Test(arguments: ["", "-dirty", "main", "abcdef0\n", String(repeating: "a", count: 65)])
    func refusesOtherText(text: String) { #expect(GitCommit(text) == nil) }
}
