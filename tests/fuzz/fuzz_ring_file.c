/*
 * A ring file with anything in it is loaded or refused. No problem quotes a
 * secret, and a file that loads does so again after a rekey has written it.
 * Comments and line ends do not change its digest. On any of its lines,
 * dropping a password undoes adding it.
 */
#include "config/ring_file.h"
#include "ctl/setup/directive.h"
#include "ctl/setup/password.h"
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
check_digest(const struct ring_file *file)
{
    struct bytes rest = buf_bytes(&file->directives);
    struct buf text = {0}, problems = {0};
    struct ring_file again = {0};
    struct directive line;

    buf_must_printf(&text, "# A comment.\n");
    while (directive_next(&rest, &line)) {
        buf_must_add(&text, line.line.data, line.line.size);
        buf_must_printf(&text, "\r\n");
    }
    buf_must_add(&text, file->pem.data, file->pem.used);
    if (!ring_file_split(&again, "ring", buf_bytes(&text), &problems) ||
        again.serial != file->serial || strcmp(again.digest, file->digest) != 0)
        abort();
    ring_file_deinit(&again);
    buf_deinit(&text);
}

static void
check_rotation(struct bytes line)
{
    struct bytes password = BYTES_LIT("one that no line has");
    struct buf added = {0}, dropped = {0}, rules = {0}, rights = {0};
    char rule[PASSWORD_RULE_ROOM];

    password_rule(password, rule);
    (void)password_copy_rights(line, &rights);
    if (password_add(line, password, &added)) {
        password_list(buf_bytes(&added), &rules);
        password_drop(buf_bytes(&added), bytes_of(rule, sizeof(rule)),
                      &dropped);
        if (!password_is_listed(buf_bytes(&rules), rule) ||
            !bytes_equal(buf_bytes(&dropped), line))
            abort();
    }
    buf_deinit(&added);
    buf_deinit(&dropped);
    buf_deinit(&rules);
    buf_deinit(&rights);
}

static void
check_written(const struct authority *authority, struct bytes text)
{
    struct ring_file file = {0};
    struct buf problems = {0};
    struct authority *again;
    struct directive line;

    if (!ring_file_split(&file, "ring", text, &problems)) abort();
    check_digest(&file);
    for (text = buf_bytes(&file.directives); directive_next(&text, &line);)
        if (directive_is_user(&line)) check_rotation(line.line);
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
