/// The commit that this binary was built from, or an empty string if the build did not name one.
///
/// This is C because a new commit then needs only a new link, and compiles no Swift module.
const char *_Nonnull stellar_commit(void);
