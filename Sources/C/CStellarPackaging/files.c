#include "CStellarPackaging.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const char script[] = {
#embed "../../../Packaging/node.sh"
    , 0};

static const char unit[] = {
#embed "../../../Packaging/stellar.service"
    , 0};

const char *stellar_node_script(void) { return script; }

const char *stellar_service_unit(void) { return unit; }
