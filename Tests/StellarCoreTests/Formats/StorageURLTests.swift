import StellarCore
import StellarTestKit
import Testing

struct StorageURLTests {
    @Test(arguments: [
        ("s3://bucket/a/", "s3:https://s3.amazonaws.com/bucket/a"), ("s3:host.test/b", "s3:https://host.test/b"),
        ("s3://s3.host.test/b", "s3:https://s3.host.test/b"), ("s3:http://[::1]:90/b", "s3:http://[::1]:90/b"),
        ("sftp:u@host:~/a", "sftp://u@host/a"), ("sftp:u@[::1]:/a", "sftp://u@[::1]//a"),
        ("sftp://u@host:23/a", "sftp://u@host:23/a"), ("file:///mnt//a/.", "/mnt/a"),
    ])
    func spellingsAreUnderstood(text: String, standard: String) throws {
        try expectEqual(StorageURL(text).text, standard)
        try expectEqual(StorageURL(standard), StorageURL(text))
    }

    @Test(arguments: [
        "", "/", "relative", "/a/../b", "/a\n", "rclone:a:b", "s3:https://host", "s3://a.b/c", "s3:host:0/a",
        "s3:https://id:sesame@host/a", "sftp://u:sesame@host/a", "sftp:u@-oProxyCommand:a", "sftp:host:a",
    ])
    func invalidLocationsAreRefused(text: String) {
        let error = #expect(throws: StellarError.self) { try StorageURL(text) }
        #expect(error?.message.contains("sesame") == false)
    }
}
