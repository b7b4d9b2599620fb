/*
 * A ring file with anything in it is loaded or refused. No problem quotes a
 * secret, and a file that loads does so again after a rekey has written it.
 */
#include "config/ring_file.h"
#include "system/server/ring_loader.h"

#include <stdint.h>
#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Secrets are long words, and no message has one of its own. */
static void
check_discreet(struct bytes problems)
{
    enum { WORD_BYTES_MAX = 20 };
    size_t length = 0;

    for (size_t i = 0; i < problems.size; i++) {
        length = strchr(" -\n", problems.data[i]) != NULL ? 0 : length + 1;
        if (length > WORD_BYTES_MAX) abort();
    }
}

static struct authority *
load(struct bytes text)
{
    struct settings *settings = settings_new();
    struct buf problems = {0};
    struct authority *authority =
        ring_loader_load(settings, "ring", text, &problems);

    if ((authority == NULL) != (problems.used > 0)) abort();
    check_discreet(buf_bytes(&problems));
    buf_deinit(&problems);
    settings_free(settings);
    return authority;
}

static void
check_written(const struct authority *authority, struct bytes text)
{
    struct ring_file file = {0};
    struct buf problems = {0};
    struct authority *again;

    if (!ring_file_split(&file, "ring", text, &problems)) abort();
    authority_write(authority, &file.directives);
    again = load(buf_bytes(&file.directives));
    if (again == NULL || !authority_includes(again, authority)) abort();
    authority_free(again);
    ring_file_deinit(&file);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size);
    struct authority *authority = load(text);

    if (authority != NULL && size < RING_FILE_BYTES_MAX / 2)
        check_written(authority, text);
    (void)authority_is_name(text);
    authority_free(authority);
    return 0;
}
