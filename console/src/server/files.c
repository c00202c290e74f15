/* files.c: see files.h. CMakeLists.txt defines BUILT when console/web/build has made the pages. */
#include "files.h"

static const uint8_t icon[] = {
#embed "../../web/icon.svg"
};
static const uint8_t page[] = {
#ifdef BUILT
#embed "../../web/index.html"
#else
#embed "../../web/unbuilt.html"
#endif
};
#ifdef BUILT
static const uint8_t script[] = {
#embed "../../../build/pages/console.js"
};
static const uint8_t styles[] = {
#embed "../../../build/pages/console.css"
};
static const uint8_t licences[] = {
#embed "../../../build/pages/licences.txt"
};
#endif

static const struct file {
    const char *path, *type;
    const uint8_t *data;
    size_t size;
} files[] = {
#ifdef BUILT
    { "/console.js", "text/javascript; charset=utf-8", script, sizeof script },
    { "/console.css", "text/css; charset=utf-8", styles, sizeof styles },
    { "/licences.txt", "text/plain; charset=utf-8", licences, sizeof licences },
#endif
    { "/icon.svg", "image/svg+xml", icon, sizeof icon },
    { NULL, "text/html; charset=utf-8", page, sizeof page },
};

void console__file_get(const char *path, struct ch_http_reply *reply)
{
    const struct file *file = files;

    while (file->path && strcmp(file->path, path) != 0)
        file++;
    reply->content_type = file->type;
    base_buf_put(&reply->body, file->data, file->size);
}
