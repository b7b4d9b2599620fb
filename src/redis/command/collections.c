/*
 * Type checks and error replies around txn/txn.h.
 */
#include "redis/command/collections.h"

#include "redis/command/data.h"
#include "redis/command/txn/expansion.h"
#include "storage/store/collections/collection_edit.h"

/* With larger arguments, an allocation may fail half way. */
enum { SAFE_ARGUMENT_BYTES = 16 * 1024 };

bool
cmd_key_type(struct cmd_call *call, const struct store_key *key,
             enum value_type *type)
{
    const struct object *object =
        store_get(call->store, key, STORE_NO_TOUCH | STORE_HEAD, call->wall_ms);

    if (object != NULL) *type = object_type(object);
    return object != NULL;
}

static bool
is_usable(struct cmd_call *call, const struct object *object,
          enum value_type type)
{
    if (object == NULL) return true;
    if (object_type(object) == (type == TYPE_BYTES ? TYPE_STRING : type))
        return data_is_whole(call, object);
    data_wrong_type(call);
    return false;
}

/* The key's object, with its value even if the command is CMD_HEAD. */
static struct object *
with_value(struct cmd_call *call, const struct store_key *key,
           struct object *object)
{
    if (LIKELY(object == NULL || object_is_readable(object))) return object;
    return store_get(call->store, key, STORE_NO_TOUCH, call->wall_ms);
}

const struct collection *
cmd_open_read(struct cmd_call *call, const struct store_key *key,
              enum value_type type)
{
    struct txn *txn = &call->env->txn;
    const struct collection *open = txn_find(txn, key);
    const struct object *object = with_value(call, key, cmd_read(call, key));

    if (!is_usable(call, object, type)) return NULL;
    if (open != NULL && collection_type(open) == type) return open;
    return txn_read(txn, call->store, key, object, type, call->wall_ms);
}

static bool
may_fail(const struct cmd_call *call)
{
    size_t bytes = 0;
    uint32_t i;

    if (call->key_count > 1) return true;
    for (i = 1; i < call->arg_count; i++)
        bytes += call->args[i].size + 8;
    return bytes > SAFE_ARGUMENT_BYTES;
}

/* `object` is the key's, or NULL. */
static struct collection *
begin_edit(struct cmd_call *call, const struct store_key *key,
           const struct object *object, enum value_type type)
{
    if (!is_usable(call, object, type)) return NULL;
    /* A filter's commands ask for the snapshot, which costs a leaf per bit. */
    return collection_edit_begin(
        txn_add_edit(&call->env->txn), call->store, key, object, type,
        type != TYPE_BLOOM && may_fail(call), call->wall_ms);
}

struct collection *
cmd_open_write(struct cmd_call *call, const struct store_key *key,
               enum value_type type)
{
    struct collection *open = txn_find(&call->env->txn, key);

    if (open != NULL) {
        ASSERT(collection_type(open) == type);
        return open;
    }
    return begin_edit(call, key, with_value(call, key, cmd_peek(call, key)),
                      type);
}

bool
cmd_open_existing(struct cmd_call *call, enum value_type type,
                  struct collection **collection)
{
    const struct store_key *key = &call->key;
    const struct object *object = with_value(call, key, cmd_peek(call, key));

    ASSERT(txn_find(&call->env->txn, key) == NULL);
    *collection = object != NULL ? begin_edit(call, key, object, type) : NULL;
    return object == NULL || *collection != NULL;
}

void
cmd_expect_large_change(struct cmd_call *call,
                        const struct collection *collection)
{
    const struct txn *txn = &call->env->txn;
    uint32_t i;

    for (i = 0; i < txn->edit_count; i++) {
        if (txn->edits[i]->view.collection == collection)
            collection_edit_keep_undo(txn->edits[i]);
    }
}

void
cmd_roll_back(struct cmd_call *call)
{
    struct txn *txn = &call->env->txn;

    if (txn->edit_count == 0) return;
    txn->edits[0]->view.collection->has_failed = true;
    if (txn_commit(txn, call->store)) ASSERT(false);
}

struct collection *
cmd_open_new(struct cmd_call *call, const struct store_key *key,
             enum value_type type, bool keeps_expiry)
{
    const struct object *old = NULL;
    struct collection *collection;

    if (keeps_expiry)
        old = store_get(call->store, key, STORE_NO_TOUCH | STORE_HEAD,
                        call->wall_ms);
    collection = collection_edit_replace(txn_add_edit(&call->env->txn),
                                         call->store, key, type, call->wall_ms);
    if (old != NULL)
        collection_set_expiry(collection, store_key_expiry_ms(old));
    return collection;
}

/* Judge all edits before any is stored, or SMOVE could duplicate a member. */
static bool
admit_edits(const struct cmd_call *call)
{
    const struct txn *txn = &call->env->txn;

    for (uint32_t i = 0; i < txn->edit_count; i++) {
        uint64_t bytes = collection_edit_expansion(txn->edits[i]);

        if (UNLIKELY(bytes > 0) &&
            !expansion_admit(call, &txn->edits[i]->key, bytes))
            return false;
    }
    return true;
}

bool
cmd_commit(struct cmd_call *call, size_t reply_start)
{
    if (!admit_edits(call)) {
        cmd_roll_back(call);
    } else if (txn_commit(&call->env->txn, call->store)) {
        return true;
    }
    call->reply->out.used = reply_start;
    data_no_memory(call);
    return false;
}
