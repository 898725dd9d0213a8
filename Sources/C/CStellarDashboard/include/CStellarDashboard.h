/// The text of a file in Dashboard/, or NULL if there is no such file.
const char *_Nullable stellar_dashboard_file(const char *_Nonnull name);
