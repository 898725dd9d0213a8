public import Testing

/// These tags tell `scripts/test/test.py` when to run a suite or a test. Without a tag, both forms of `make test` run it.
extension Tag {
    /// Runs only in `make test FULL=1`, because it is slow or needs large packages.
    @Tag public static var full: Self

    /// Runs only in `make test FULL=1`, and there with ``NewestPrograms``.
    @Tag public static var needsNewest: Self

    /// Runs only in `make test FULL=1`, after the runner has downloaded an S3 server.
    @Tag public static var needsS3: Self

    /// Runs only in `make test FULL=1`, after the runner has downloaded the packages of WordPress and MariaDB.
    @Tag public static var needsWordPress: Self

    /// Runs only in `make test FULL=1`, after the runner has downloaded axe-core.
    @Tag public static var needsAxe: Self

    /// `make test FULL=1` runs it a second time, with ``NewestPrograms``.
    @Tag public static var alsoNewest: Self

    /// A failure may mean lost or wrong data, so it fails the run even if the test then passes.
    @Tag public static var checksData: Self

    /// `make soak` runs its long form (see ``Soak``). Each test is one job, which must take under 20 minutes.
    @Tag public static var soak: Self

    /// Like `soak`, but each test is several jobs, which share its arguments through ``Soak/part(of:)``.
    @Tag public static var soakInParts: Self

    /// `make soak` runs its short form with ``NewestPrograms``.
    @Tag public static var soakNewest: Self
}
