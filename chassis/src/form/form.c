/* form.c: see chassis/form.h. */
#include "chassis/form.h"

#include <string.h>

enum { STEP_MS = 2 };

struct sink {
    struct base_buf *reply;
    size_t bytes_max;
};

static size_t reply_take(char *data, size_t size, size_t count, void *self)
{
    const struct sink *sink = self;

    if (sink->reply->len + size * count > sink->bytes_max)
        return 0;
    base_buf_put(sink->reply, data, size * count);
    return size * count;
}

/* libcurl must not block the loop, so the fiber sleeps between its steps. */
CH_WAITS CURLcode ch_form_post(struct ch_env *env, const struct ch_form *form,
                               struct base_buf *reply, long *http_code)
{
    struct sink sink = { reply, form->reply_bytes_max };
    CURLM *multi = curl_multi_init();
    CURL *easy = curl_easy_init();
    int running, left;

    BASE_ASSERT(multi && easy);
    curl_easy_setopt(easy, CURLOPT_URL, form->url);
    curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
    if (form->no_proxy) {
        curl_easy_setopt(easy, CURLOPT_PROXY, form->proxy ? form->proxy : "");
        curl_easy_setopt(easy, CURLOPT_NOPROXY, "");
    }
    if (form->ca) {
        struct curl_blob ca = { (void *)form->ca, strlen(form->ca), CURL_BLOB_COPY };

        curl_easy_setopt(easy, CURLOPT_CAINFO_BLOB, &ca);
    }
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_TIMEOUT, form->timeout_s);
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, form->fields);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, reply_take);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, &sink);
    curl_multi_add_handle(multi, easy);
    while (curl_multi_perform(multi, &running) == CURLM_OK && running &&
           ch_sleep_until(env, ch_in(env, STEP_MS * CH_MS)) == CH_TIMEOUT)
        continue;
    const CURLMsg *done = curl_multi_info_read(multi, &left);
    CURLcode result = done ? done->data.result : CURLE_ABORTED_BY_CALLBACK;

    curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, http_code);
    curl_multi_remove_handle(multi, easy);
    curl_easy_cleanup(easy);
    curl_multi_cleanup(multi);
    return result;
}
