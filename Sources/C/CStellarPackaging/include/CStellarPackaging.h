/// The text of Packaging/node.sh.
const char *_Nonnull stellar_node_script(void);

/// The text of Packaging/stellar.service.
const char *_Nonnull stellar_service_unit(void);
