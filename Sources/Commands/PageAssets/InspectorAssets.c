#include "PageAssets.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char index_html[] = {
#embed "Inspector/index.html" suffix(, 0)
};
static const unsigned char inspector_css[] = {
#embed "Inspector/inspector.css" suffix(, 0)
};
static const unsigned char inspector_js[] = {
#embed "Inspector/inspector.js" suffix(, 0)
};
static const unsigned char actors_js[] = {
#embed "Inspector/actors.js" suffix(, 0)
};
static const unsigned char tiles_js[] = {
#embed "Inspector/tiles.js" suffix(, 0)
};
static const unsigned char servers_js[] = {
#embed "Inspector/servers.js" suffix(, 0)
};
static const unsigned char sizes_js[] = {
#embed "Inspector/sizes.js" suffix(, 0)
};
static const unsigned char keys_js[] = {
#embed "Inspector/keys.js" suffix(, 0)
};
static const unsigned char search_js[] = {
#embed "Inspector/search.js" suffix(, 0)
};
static const unsigned char situation_js[] = {
#embed "Inspector/situation.js" suffix(, 0)
};
static const unsigned char attention_js[] = {
#embed "Inspector/attention.js" suffix(, 0)
};
static const unsigned char repair_js[] = {
#embed "Inspector/repair.js" suffix(, 0)
};
static const unsigned char json_js[] = {
#embed "Inspector/json.js" suffix(, 0)
};
static const unsigned char dialog_js[] = {
#embed "Inspector/dialog.js" suffix(, 0)
};
static const unsigned char parts_js[] = {
#embed "Inspector/parts.js" suffix(, 0)
};

const unsigned char *conclave_inspector_asset(const char *path) {
    if (strcmp(path, "/") == 0) return index_html;
    if (strcmp(path, "/inspector.css") == 0) return inspector_css;
    if (strcmp(path, "/inspector.js") == 0) return inspector_js;
    if (strcmp(path, "/actors.js") == 0) return actors_js;
    if (strcmp(path, "/tiles.js") == 0) return tiles_js;
    if (strcmp(path, "/servers.js") == 0) return servers_js;
    if (strcmp(path, "/sizes.js") == 0) return sizes_js;
    if (strcmp(path, "/keys.js") == 0) return keys_js;
    if (strcmp(path, "/search.js") == 0) return search_js;
    if (strcmp(path, "/situation.js") == 0) return situation_js;
    if (strcmp(path, "/attention.js") == 0) return attention_js;
    if (strcmp(path, "/repair.js") == 0) return repair_js;
    if (strcmp(path, "/json.js") == 0) return json_js;
    if (strcmp(path, "/dialog.js") == 0) return dialog_js;
    if (strcmp(path, "/parts.js") == 0) return parts_js;
    int is_shared = strcmp(path, "/icon.svg") == 0 || strcmp(path, "/page.css") == 0 || strcmp(path, "/dom.js") == 0;
    return is_shared ? conclave_page_asset(path) : NULL;
}
