#include "command/key_claims.h"

#include "base/err.h"
#include "base/memory.h"
#include "base/number.h"
#include "bus/wire.h"
#include "command/data.h"
#include "command/disk_values.h"

#include <stdlib.h>

/* In a ring, where the names become arguments. */
enum { CLAIMS_MAX = 1000000, CLAIMS_MAX_BYTES = 32 << 20 };

uint32_t
key_claims_own_args(const struct bytes *args, uint32_t count)
{
    int64_t keys;

    if (!number_parse_int(args[count - 1], &keys) || keys < 0 ||
        keys > (int64_t)count - 3) {
        return count - 1;
    }
    return count - 1 - (uint32_t)keys;
}

static int
compare_keys(const void *a, const void *b)
{
    const struct store_key *one = a, *two = b;

    if (one->hash != two->hash) return one->hash < two->hash ? -1 : 1;
    return (one->slot > two->slot) - (one->slot < two->slot);
}

static int
compare_slots(const void *a, const void *b)
{
    return *(const uint16_t *)a - *(const uint16_t *)b;
}

void
key_claims_init(struct key_claims *claims, struct cmd_call *call)
{
    size_t size = call->key_count * sizeof(*call->keys);

    *claims = (struct key_claims){.call = call};
    if (!(call->spec->flags & CMD_INTERNAL)) return;
    claims->declared = mem_try(size);
    claims->has_failed = claims->declared == NULL;
    if (claims->has_failed) return;
    memcpy(claims->declared, call->keys, size);
    qsort(claims->declared, call->key_count, sizeof(*call->keys), compare_keys);
}

void
key_claims_deinit(struct key_claims *claims)
{
    mem_free(claims->declared);
    buf_deinit(&claims->names);
}

static void
add_name(struct key_claims *claims, struct bytes name)
{
    claims->name_count++;
    if (claims->name_count > CLAIMS_MAX ||
        claims->names.used + name.size > CLAIMS_MAX_BYTES) {
        claims->is_too_large = true;
    } else if (buf_reserve(&claims->names, name.size + 10) == ERR_OK) {
        wire_put_bytes(&claims->names, name);
    } else {
        claims->has_failed = true;
    }
}

bool
key_claims_add(struct key_claims *claims, const struct store_key *key)
{
    struct cmd_call *call = claims->call;
    struct cmd_env *env = call->env;
    uint16_t slot = (uint16_t)key->slot;
    bool is_granted;

    if (claims->is_finished) return true;
    if (claims->has_failed) return false;
    if (claims->declared != NULL) {
        add_name(claims, key->name);
        is_granted = bsearch(key, claims->declared, call->key_count,
                             sizeof(*key), compare_keys) != NULL;
    } else {
        is_granted = bsearch(&slot, env->slots, env->slot_count, sizeof(slot),
                             compare_slots) != NULL;
        if (!is_granted && !call->all_held) {
            cmd_slots_add(env, slot);
            call->wants_slots = true;
        }
        if (is_granted && store_external_count(call->store) > 0)
            claims->is_unreadable |=
                !disk_tier_fetch(call->store, key, call->wall_ms);
    }
    claims->is_refused |= !is_granted;
    return is_granted && !claims->is_unreadable;
}

bool
key_claims_finish(struct key_claims *claims)
{
    struct cmd_call *call = claims->call;

    if (call->wants_slots) return false;
    if (claims->has_failed) {
        data_no_memory(call);
    } else if (claims->is_unreadable) {
        reply_error(call->reply, DISK_VALUES_UNREADABLE);
    } else if (!claims->is_refused) {
        claims->is_finished = true;
        return true;
    } else if (claims->declared == NULL) {
        reply_error(call->reply, "ERR this transaction cannot read keys that "
                                 "its commands do not name");
    } else if (claims->is_too_large) {
        reply_error(call->reply, "ERR the patterns name too many keys");
    } else {
        reply_raw(call->reply, KEY_CLAIMS_REPLY);
        reply_raw(call->reply, buf_bytes(&claims->names));
    }
    return false;
}

void
key_claims_cancel(struct key_claims *claims)
{
    struct cmd_env *env = claims->call->env;

    claims->call->wants_slots = false;
    memset(env->slot_set, 0, sizeof(env->slot_set));
}
