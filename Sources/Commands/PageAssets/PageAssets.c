#include "PageAssets.h"

#include <string.h>

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char index_html[] = {
#embed "Web/index.html" suffix(, 0)
};
static const unsigned char icon_svg[] = {
#embed "Web/icon.svg" suffix(, 0)
};
static const unsigned char page_css[] = {
#embed "Web/page.css" suffix(, 0)
};
static const unsigned char charts_js[] = {
#embed "Web/charts.js" suffix(, 0)
};
static const unsigned char controls_js[] = {
#embed "Web/controls.js" suffix(, 0)
};
static const unsigned char dom_js[] = {
#embed "Web/dom.js" suffix(, 0)
};
static const unsigned char logs_js[] = {
#embed "Web/logs.js" suffix(, 0)
};
static const unsigned char main_js[] = {
#embed "Web/main.js" suffix(, 0)
};
static const unsigned char model_js[] = {
#embed "Web/model.js" suffix(, 0)
};
static const unsigned char ring_js[] = {
#embed "Web/ring.js" suffix(, 0)
};
static const unsigned char stories_js[] = {
#embed "Web/stories.js" suffix(, 0)
};
static const unsigned char ticker_js[] = {
#embed "Web/ticker.js" suffix(, 0)
};

const unsigned char *conclave_page_asset(const char *path) {
    if (strcmp(path, "/") == 0) return index_html;
    if (strcmp(path, "/icon.svg") == 0) return icon_svg;
    if (strcmp(path, "/page.css") == 0) return page_css;
    if (strcmp(path, "/charts.js") == 0) return charts_js;
    if (strcmp(path, "/controls.js") == 0) return controls_js;
    if (strcmp(path, "/dom.js") == 0) return dom_js;
    if (strcmp(path, "/logs.js") == 0) return logs_js;
    if (strcmp(path, "/main.js") == 0) return main_js;
    if (strcmp(path, "/model.js") == 0) return model_js;
    if (strcmp(path, "/ring.js") == 0) return ring_js;
    if (strcmp(path, "/stories.js") == 0) return stories_js;
    if (strcmp(path, "/ticker.js") == 0) return ticker_js;
    return NULL;
}
