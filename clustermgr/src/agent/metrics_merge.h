/* metrics_merge.h: makes one page of Prometheus text from those of several processes. Pure. */
#ifndef CLU_METRICS_MERGE_H
#define CLU_METRICS_MERGE_H

#include "base/bytes.h"

struct clu_metrics_page {
    const char *labels; /* added to each of its samples: task="agent" */
    const char *text;   /* as ch_metrics_text writes it */
};
/* The format wants all samples of a metric together, under one heading. */
void clu_metrics_merge(const struct clu_metrics_page *pages, size_t count, struct base_buf *out);

#endif
