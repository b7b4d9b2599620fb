#include "ctl/migrate/edit.h"

enum { PIPELINE_BYTES_MAX = 32 * 1024 * 1024 };

struct edit
edit_begin(struct pipeline *server, struct key_name key)
{
    struct edit edit = {server, key, server->commands.used, server->steps.used,
                        .is_open = key.db < server->db_count};

    edit_add(&edit, PIPELINE_WORDS(BYTES_LIT("MULTI")));
    return edit;
}

static size_t
size_of(const struct edit *edit)
{
    return edit->server->commands.used - edit->commands_at;
}

void
edit_add(struct edit *edit, const struct bytes *words, uint32_t count)
{
    if (!edit->is_open) return;
    pipeline_add(edit->server, (uint32_t)edit->key.db, EDIT_QUEUED, words,
                 count);
    if (edit->server->commands.used > PIPELINE_BYTES_MAX ||
        size_of(edit) > edit->server->request_bytes_max)
        edit_cancel(edit);
}

void
edit_cancel(struct edit *edit)
{
    if (!edit->is_open) return;
    edit->server->commands.used = edit->commands_at;
    edit->server->steps.used = edit->steps_at;
    edit->is_open = false;
}

bool
edit_end(struct edit *edit, const struct shadow *result, int64_t expire_ms,
         uint32_t tag)
{
    static const char *const counters[] = {[TYPE_LIST] = "LLEN",
                                           [TYPE_SET] = "SCARD",
                                           [TYPE_HASH] = "HLEN",
                                           [TYPE_ZSET] = "ZCARD",
                                           [TYPE_STREAM] = "XLEN"};

    if (!result->is_usable || size_of(edit) > result->bytes) edit_cancel(edit);
    if (!edit->is_open) return false;
    if (expire_ms > 0) {
        EDIT(edit, "PEXPIREAT", EDIT_INT(expire_ms));
    } else {
        edit_add(edit, PIPELINE_WORDS(BYTES_LIT("PERSIST"), edit->key.name));
    }
    edit_add(edit,
             PIPELINE_WORDS(bytes_str(counters[result->type]), edit->key.name));
    if (!edit->is_open) return false;
    pipeline_add(edit->server, (uint32_t)edit->key.db, tag,
                 PIPELINE_WORDS(BYTES_LIT("EXEC")));
    edit->is_open = false;
    return true;
}

/* The length shows that the copy has expired or was evicted. XCLAIM answers
 * with an empty array if the entry is gone. */
bool
edit_has_worked(const redisReply *reply, const struct shadow *result)
{
    size_t count = value_count(reply);

    for (size_t i = 0; i < count; i++) {
        const redisReply *one = value_at(reply, i);

        if (one->type == REDIS_REPLY_ERROR ||
            (one->type == REDIS_REPLY_ARRAY && one->elements == 0))
            return false;
    }
    return count > 0 &&
           value_number(value_at(reply, count - 1)) == (int64_t)result->length;
}
