#include "coord/windows/script_replies.h"

#include "base/hash.h"
#include "coord/state.h"

enum {
    SCRIPT_SHARE = 8, /* of its keys, at least: its next reply may be larger */
    /* Smaller keys say nothing about a script's replies. */
    TELLING_BYTES = 1024,
};

static struct script_reply *
find_script(struct coord *coord, const struct cmd_call *script, uint32_t *tag)
{
    uint64_t hash = hash_plain(script->args[1]);

    *tag = (uint32_t)(hash >> 32) | 1; /* 0 is an unused entry */
    return &coord->windows.script_replies[hash % WINDOW_SCRIPTS];
}

size_t
script_replies_expect(struct coord *coord, const struct cmd_call *script,
                      size_t value_bytes)
{
    uint32_t tag;
    const struct script_reply *known = find_script(coord, script, &tag);

    if (known->tag != tag) return value_bytes;
    return max_u64(value_bytes * known->percent / 100,
                   value_bytes / SCRIPT_SHARE);
}

void
script_replies_note(struct coord *coord, const struct cmd_call *script,
                    size_t value_bytes, size_t reply_bytes)
{
    struct script_reply *known;
    uint32_t tag, before;

    if (value_bytes < TELLING_BYTES) return;
    known = find_script(coord, script, &tag);
    before = known->tag == tag ? known->percent : 0;
    known->tag = tag;
    /* A point per reply, so that a few small ones do not hide a large one. */
    known->percent = (uint32_t)max_u64(
        min_u64(reply_bytes * 100 / value_bytes, 100), before - (before > 0));
}
