#include "CStellarDashboard.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const struct {
    const char *name;
    const unsigned char *text;
} files[] = {
    {"index.html", (const unsigned char[]){
#embed "../../../Dashboard/index.html" suffix(, 0)
    }},
    {"style.css", (const unsigned char[]){
#embed "../../../Dashboard/style.css" suffix(, 0)
    }},
    {"icon.svg", (const unsigned char[]){
#embed "../../../Dashboard/icon.svg" suffix(, 0)
    }},
    {"main.js", (const unsigned char[]){
#embed "../../../Dashboard/main.js" suffix(, 0)
    }},
    {"api.js", (const unsigned char[]){
#embed "../../../Dashboard/api.js" suffix(, 0)
    }},
    {"dom.js", (const unsigned char[]){
#embed "../../../Dashboard/dom.js" suffix(, 0)
    }},
    {"ui.js", (const unsigned char[]){
#embed "../../../Dashboard/ui.js" suffix(, 0)
    }},
    {"chart.js", (const unsigned char[]){
#embed "../../../Dashboard/chart.js" suffix(, 0)
    }},
    {"overview.js", (const unsigned char[]){
#embed "../../../Dashboard/overview.js" suffix(, 0)
    }},
    {"app.js", (const unsigned char[]){
#embed "../../../Dashboard/app.js" suffix(, 0)
    }},
    {"logs.js", (const unsigned char[]){
#embed "../../../Dashboard/logs.js" suffix(, 0)
    }},
    {"nodes.js", (const unsigned char[]){
#embed "../../../Dashboard/nodes.js" suffix(, 0)
    }},
    {"risks.js", (const unsigned char[]){
#embed "../../../Dashboard/risks.js" suffix(, 0)
    }},
};

const char *stellar_dashboard_file(const char *name) {
    for (size_t index = 0; index < sizeof files / sizeof *files; index++) {
        if (strcmp(files[index].name, name) == 0) return (const char *)files[index].text;
    }
    return NULL;
}
