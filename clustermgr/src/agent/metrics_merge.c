/* metrics_merge.c: see metrics_merge.h. It relies on each page being sorted by name. */
#include "metrics_merge.h"

#include <stdlib.h>

static const char heading[] = "# HELP ";

/* The metric whose heading begins here. Empty: none does. */
static struct base_bytes name_at(const char *line)
{
    if (strncmp(line, heading, strlen(heading)) != 0)
        return BASE_BYTES_EMPTY;
    line += strlen(heading);
    return base_bytes(line, strcspn(line, " \n"));
}

static void sample_put(const char *line, size_t len, const char *labels, struct base_buf *out)
{
    size_t name = strcspn(line, "{ \n");
    bool has_labels = line[name] == '{';

    base_buf_put(out, line, name);
    base_buf_put_u8(out, '{');
    base_buf_put_str(out, labels);
    base_buf_put_u8(out, has_labels ? ',' : '}');
    base_buf_put(out, line + name + has_labels, len - name - has_labels);
    base_buf_put_u8(out, '\n');
}

/* Copies one metric of a page. Returns where the next one begins. */
static const char *metric_put(const char *line, const char *labels, bool with_heading,
                              struct base_buf *out)
{
    do {
        size_t len = strcspn(line, "\n");

        if (*line != '#')
            sample_put(line, len, labels, out);
        else if (with_heading)
            base_buf_printf(out, "%.*s\n", (int)len, line);
        line += len + (line[len] == '\n');
    } while (*line && name_at(line).len == 0);
    return line;
}

void clu_metrics_merge(const struct clu_metrics_page *pages, size_t count, struct base_buf *out)
{
    const char **at = base_calloc(count + 1, sizeof(*at));
    struct base_bytes last = BASE_BYTES_EMPTY;

    for (size_t i = 0; i < count; i++)
        at[i] = pages[i].text;
    for (;;) {
        size_t next = count;

        for (size_t i = 0; i < count; i++)
            if (*at[i] && (next == count || base_bytes_cmp(name_at(at[i]), name_at(at[next])) < 0))
                next = i;
        if (next == count)
            break;
        struct base_bytes name = name_at(at[next]);
        at[next] = metric_put(at[next], pages[next].labels, !base_bytes_eq(name, last), out);
        last = name;
    }
    free(at);
}
