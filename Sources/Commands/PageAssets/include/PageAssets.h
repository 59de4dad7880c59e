#ifndef PAGE_ASSETS_H
#define PAGE_ASSETS_H

// The text of the file in the folder Web that is served at this path, or NULL. The text is never freed.
const unsigned char *conclave_page_asset(const char *path);

// The same for the inspector: the folder Inspector, and the files that it shares with the folder Web.
const unsigned char *conclave_inspector_asset(const char *path);

#endif
