#include "redis/command/txn/large_copy.h"

#include "storage/store/collections/preload.h"
#include "storage/store/write_context.h"
#include "storage/txn/branch_format.h"

bool
large_copy_is_possible(const struct cmd_spec *spec)
{
    return spec->span == CMD_SPAN_RENAME ||
           (spec->span == CMD_SPAN_STORE_SECOND &&
            strcmp(spec->name, "copy") == 0);
}

/* A provisional write carries only cells. */
static bool
is_provisional(const struct cmd_call *call, uint32_t slot)
{
    const struct write_context *context =
        write_context_mark(call->store, slot).context;

    return context != NULL && context->is_provisional;
}

/* A node without a bus has level 0, and always copies in one step. */
static bool
may_preload(const struct cmd_call *call, uint32_t slot)
{
    return call->env->shared->feature_level != 0 && !is_provisional(call, slot);
}

bool
large_copy_needs_pieces(const struct cmd_call *call,
                        const struct store_key *source)
{
    return call->env->coordinator != NULL && !call->all_locked &&
           preload_is_long_to_log(call->store, source) &&
           may_preload(call, source->slot);
}

bool
large_copy_is_queued(const struct cmd_call *call,
                     const struct named_command *command)
{
    struct store_key source;

    if (LIKELY(!large_copy_is_possible(command->spec))) return false;
    source = store_key(call->store, command->db, command->args[1]);
    return large_copy_needs_pieces(call, &source);
}

void
large_copy_run_preload(struct cmd_call *call)
{
    char reply[10] = {BRANCH_TAG, BRANCH_OK};
    struct preload_piece piece;
    uint32_t slot;

    if (call->key_count == 0 || !preload_read_piece(call->args[2], &piece)) {
        reply_error(call->reply, "ERR malformed request from another node");
        return;
    }
    slot = call->keys[0].slot;
    if (piece.source_slot == call->keys[call->key_count - 1].slot &&
        may_preload(call, slot) &&
        (piece.rank > 0 || piece.kind == PRELOAD_DROP ||
         preload_has_room(call->store))) {
        bytes_put_little(reply + 2, preload_apply(call->store, slot, &piece),
                         8);
        write_context_note_piece(call->store, slot, call->args[2]);
    }
    reply_raw(call->reply, bytes_of(reply, sizeof(reply)));
}
