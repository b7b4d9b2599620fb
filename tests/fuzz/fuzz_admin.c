/*
 * The admin port's parsers. The input is tried as two request headers, and as
 * a node's reports, which must become valid JSON and lines of metrics.
 */
#include "base/memory.h"
#include "system/admin/access.h"
#include "system/admin/history.h"
#include "system/admin/prometheus.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
check_headers(struct bytes input)
{
    char *header = mem_must_text(input.data, input.size);
    struct buf user = {0}, password = {0};

    if (access_credentials(header, &user, &password) && user.used == 0) abort();
    (void)access_host_is_local(header, "name");
    buf_deinit(&user);
    buf_deinit(&password);
    mem_free(header);
}

static void
check_json(const json_t *value)
{
    char *text = json_dumps(value, JSON_COMPACT);
    json_t *again = json_loads(text, JSON_ALLOW_NUL, NULL);

    if (!json_equal(value, again)) abort();
    json_decref(again);
    mem_free(text);
}

/* No label may start a line of its own. */
static void
check_metrics(json_t *reports)
{
    struct buf text = {0};
    const char *line;

    prometheus_write(reports, true, &text);
    buf_must_add(&text, "", 1);
    for (line = text.data; *line != '\0'; line = strchr(line, '\n') + 1) {
        if (strncmp(line, "# ", 2) != 0 && strncmp(line, "kula_", 5) != 0 &&
            strncmp(line, "redis_", 6) != 0)
            abort();
    }
    buf_deinit(&text);
}

/* Each node's answer is also taken as the successor of the one before. */
static void
check_history(const json_t *answers)
{
    struct history *history = history_new();
    size_t i;

    for (i = 0; i < json_array_size(answers); i++) {
        json_t *one = json_pack("[O]", json_array_get(answers, i));

        history_add(history, one, 0);
        json_decref(one);
    }
    json_decref(history_points(history, 0));
    history_free(history);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    json_t *reports, *answers;

    document_init();
    check_headers(input);
    answers = document_answers(input);
    check_json(answers);
    check_history(answers);
    reports = document_reports(input);
    if (reports != NULL) {
        check_json(reports);
        check_metrics(reports);
    }
    json_decref(reports);
    json_decref(answers);
    return 0;
}
