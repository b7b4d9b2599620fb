#include "coord/windows/run.h"

#include "coord/one_set/changes.h"
#include "coord/one_set/entry.h"
#include "coord/one_set/parallel.h"
#include "coord/one_set/stubs.h"
#include "coord/one_set/waiting.h"
#include "coord/windows/check.h"
#include "coord/windows/passage.h"
#include "coord/windows/piece.h"
#include "coord/windows/script_replies.h"
#include "redis/command/call_stats.h"
#include "redis/command/disk_values.h"
#include "redis/command/gates.h"
#include "redis/command/key_locks.h"
#include "redis/command/txn/nest.h"
#include "redis/resp/reply_limit.h"
#include "storage/persist/journal.h"
#include "storage/store/backdate.h"
#include "storage/store/compression/compression.h"
#include "storage/store/eviction/pressure.h"
#include "storage/store/replicate.h"

enum {
    /* Only values that have grown since HOLD are logged at any size. */
    LOGGED_BYTES_MAX = 256 << 20,
    GROWTH_BYTES_MAX = 1 << 20, /* in a full store */
    SIZE_BYTES = 4,
};

#define SCRIPT_ERROR                                                           \
    "ERR the script was undone, because it used too much memory to "           \
    "run in its pipeline's order; send it by itself"

struct running {
    struct execution *exec;
    struct cmd_call call; /* with the keys of all commands */
    struct piece_command *commands;
    uint32_t count;
    struct wire_reader versions; /* of the early reads that are still to come */
    struct stamp moment;
    int64_t data_bytes; /* of the store, at the start */
    bool has_run_script;
    /* Otherwise its W is wide, and provisional stamps may be other pieces'. */
    bool may_be_answered;
};

enum rset_admission
run_admit(struct execution *exec, const struct local_set *local,
          const struct window_head *head, struct bytes *reply)
{
    struct op_set *set = &exec->op->set;
    enum rset_admission admission;

    exec->reserved = (struct rset_request){.session = head->origin.session,
                                           .is_urgent = true,
                                           .run = head->reply_run,
                                           .sequence = head->reply_sequence,
                                           .since = head->tenure};
    if (set->request.session == head->origin.session &&
        set->request.run == head->reply_run)
        exec->reserved.answered =
            min_u64(set->request.answered, head->reply_sequence - 1);
    admission = rset_admit(local->log, &exec->reserved, reply, &set->ticket);
    exec->logged_as = admission == RSET_EXECUTE ? &exec->reserved : NULL;
    if (admission == RSET_DUPLICATE) set->request.since = head->tenure;
    if (admission == RSET_SEALED) return RSET_UNCERTAIN;
    /* Its coordinator has restarted, or was silent for long. */
    return admission == RSET_UNCERTAIN &&
                   ledger_find(&local->ledger, head->window) != NULL
               ? RSET_EXECUTE
               : admission;
}

/* ---- One command ---- */

static bool
refuse_key(void *self, struct cmd_call *call)
{
    (void)self, (void)call;
    return false;
}

/* Return true if the coordinator has the reply from HOLD. */
static bool
is_unchanged(struct running *running, const struct cmd_call *one,
             uint32_t position)
{
    struct wire_reader next = running->versions;
    uint64_t expected, version;

    if (wire_is_done(&next) || wire_varint(&next) != position) return false;
    expected = wire_u64(&next);
    running->versions = next;
    return cmd_batch_version(one, &version) && version == expected;
}

static bool
is_overwritten(const struct running *running, const struct store_key *key)
{
    return passage_is_overwritten(running->call.store, key, running->moment);
}

/* Run a write on the keys that are not overwritten, if it can be divided. Only
 * a blind one still has a reply. */
static NOINLINE void
run_remaining(const struct running *running, const struct cmd_call *whole,
              bool is_blind)
{
    size_t start = whole->reply->out.used;
    uint32_t step = (uint32_t)whole->spec->key_step, count;
    struct cmd_call one = *whole;
    const struct store_key *keys = cmd_located_keys(whole, &count);
    struct bytes args[3] = {whole->args[0]};

    for (uint32_t i = 0; whole->spec->route == CMD_ROUTE_SPLIT && i < count;
         i++) {
        if (is_overwritten(running, &keys[i])) continue;
        ASSERT(step < ARRAY_LEN(args));
        memcpy(&args[1], &whole->args[1 + step * i], step * sizeof(*args));
        one.args = args;
        one.arg_count = 1 + step;
        one.key = keys[i];
        one.keys = &keys[i];
        one.key_count = 1;
        cmd_run_located(&one);
    }
    whole->reply->out.used = start;
    if (is_blind) reply_raw(whole->reply, BYTES_LIT("+OK\r\n"));
}

/* HOLD has admitted the arguments. Only a command that has needed far more may
 * still be refused. Nothing can be evicted under the locks. */
static bool
lacks_memory(const struct running *running, const struct piece_command *command)
{
    struct store *store = running->call.store;

    return command->spec->batching != CMD_BATCHING_SMALL &&
           (command->spec->flags & CMD_DENYOOM) &&
           !(command->flags & (PIECE_PART | PIECE_BLIND)) &&
           store_data_bytes(store) - running->data_bytes > GROWTH_BYTES_MAX &&
           store_is_overfull(store);
}

/* The analysis has shown that it neither strays nor loops. */
static NOINLINE void
run_script(struct running *running, struct cmd_call one,
           const struct piece_command *command)
{
    size_t bytes = piece_value_bytes(&running->call, command);
    size_t start = one.reply->out.used;
    uint32_t errors = one.reply->errors;

    local_nest_join(&one, &running->call, !running->has_run_script);
    running->has_run_script = true;
    cmd_run_located(&one);
    if (one.result == CMD_DONE && !one.reply->is_broken &&
        one.reply->errors == errors)
        script_replies_note(running->exec->coord, &one, bytes,
                            one.reply->out.used - start);
    if (one.result < CMD_NEEDS_SLOTS) return;
    memset(one.env->slot_set, 0, sizeof(one.env->slot_set));
    reply_error(one.reply, SCRIPT_ERROR);
}

static void
run_command(struct running *running, struct cmd_call *one,
            const struct piece_command *command)
{
    if (command->spec == NULL ||
        (!(command->spec->flags & CMD_WRITE) &&
         is_unchanged(running, one, command->position))) {
        reply_raw(one->reply, CMD_BATCH_UNCHANGED);
    } else if (UNLIKELY(lacks_memory(running, command))) {
        reply_error(one->reply, gates_oom(one).text);
    } else if (UNLIKELY(command->is_overwritten)) {
        run_remaining(running, one, command->flags & PIECE_BLIND);
    } else if (UNLIKELY(command->spec->flags & CMD_NESTS)) {
        run_script(running, *one, command);
    } else {
        cmd_run_located(one);
    }
}

/* ---- All commands ---- */

static void
drop_copies(const struct running *running, const struct piece_command *command)
{
    for (uint32_t i = 0; i < command->key_count; i++)
        compression_drop_copies(
            running->call.store,
            running->call.keys[command->first_key + i].slot);
}

static void
run_commands(struct running *running)
{
    struct cmd_call *call = &running->call, one = *call;
    struct reply *reply = call->reply;
    size_t start = reply->out.used, most = reply->most - start;
    bool is_compressed = compression_saved_bytes(call->store) > 0;

    wire_put_u8(&reply->out, WINDOW_TAG);
    (void)call_stats_lap(call->env);
    for (uint32_t i = 0; i < running->count; i++) {
        const struct piece_command *command = &running->commands[i];
        size_t at = reply->out.used + SIZE_BYTES;

        wire_put_u32(&reply->out, 0);
        piece_focus(running->exec->coord, &one, call, command);
        reply->most = at + (at - start < LOGGED_BYTES_MAX
                                ? most
                                : min_u64(most, CMD_BATCH_LOGGED_READ_MAX));
        run_command(running, &one, command);
        if (UNLIKELY(reply->is_broken ||
                     (reply->out.used == at && !command->is_overwritten))) {
            reply->is_broken = false;
            reply->out.used = at;
            reply->most = SIZE_MAX;
            reply_error(reply, reply_limit_error(one.spec->flags & CMD_WRITE));
        }
        bytes_put_little(reply->out.data + at - SIZE_BYTES,
                         reply->out.used - at, SIZE_BYTES);
        wire_put_varint(&reply->out,
                        call_stats_units(call->env, call_stats_lap(call->env)));
        if (is_compressed) drop_copies(running, command);
    }
    reply->most = start + most;
}

/* Bring all values into memory first, since a piece cannot stop half way. */
static NOINLINE bool
has_values(struct running *running)
{
    const struct cmd_guard guard = {.self = running->exec,
                                    .lost = waiting_on_lost_value};
    struct cmd_call one = running->call;
    size_t start = one.reply->out.used;
    bool has_all = true;

    one.guard = &guard;
    for (uint32_t i = 0; i < running->count; i++) {
        piece_focus(running->exec->coord, &one, &running->call,
                    &running->commands[i]);
        if (!disk_values_may_be_needed(&one)) continue;
        has_all &= set_stubs_fetch(running->exec, &one) &&
                   (disk_values_load(&one) || one.result == CMD_DONE);
    }
    one.reply->out.used = start;
    return has_all;
}

/* A slot's clock is above all of its stamps, so most keys need no lookup. */
static inline void
find_overwritten(const struct running *running, struct piece_command *command)
{
    const struct store_key *keys = &running->call.keys[command->first_key];

    for (uint32_t i = 0;
         command->spec != NULL && (command->spec->flags & CMD_WRITE) &&
         i < command->key_count;
         i++)
        command->is_overwritten |=
            store_clock(running->call.store, keys[i].slot).bits >
                running->moment.bits &&
            is_overwritten(running, &keys[i]);
}

/* The slots are locked. A fork's later write must win, so beside one the stamps
 * are those of the window's time. */
static void
run_locked(struct running *running)
{
    struct execution *exec = running->exec;
    struct cmd_call *call = &running->call;
    const struct cmd_guard guard = {.self = exec,
                                    .extend = refuse_key,
                                    .timeline = waiting_timeline,
                                    .must_finish = true};
    const struct write_context *context = &exec->coord->ordered.context;
    struct backdate backdate = {.store = call->store,
                                .keys = call->keys,
                                .count = call->key_count,
                                .moment = running->moment};

    for (uint32_t i = 0; running->may_be_answered && i < running->count; i++)
        find_overwritten(running, &running->commands[i]);
    write_changes_begin(exec, call, exec->standins.needed > 0);
    lock_yield();
    if (context->mode == CHANGE_MARKED) backdate_begin(&backdate);
    call->guard = &guard;
    run_commands(running);
    call->guard = NULL;
    backdate.keys = call->keys; /* a script may have moved them */
    backdate_end(&backdate);
    entry_end(exec, call);
}

/* After so long, a value that no owner can supply gives its command an error.
 */
static bool
waits_for_values(const struct coord *coord, const struct ledger_record *piece)
{
    return store_external_count(coord->store) > 0 &&
           coord_now(coord) - piece->since_ms < 4 * coord->timeout_ms;
}

static bool
has_all_slots(const struct execution *exec, const struct cmd_call *call)
{
    for (uint32_t i = 0; i < call->key_count; i++) {
        if (!sets_has_slot(exec->local, call->keys[i].slot)) return false;
    }
    return true;
}

/* Return false if the piece cannot be decoded here, and must be dropped. */
static bool
run_piece(struct running *running, const struct ledger_record *piece,
          struct bytes chosen)
{
    struct execution *exec = running->exec;
    struct coord *coord = exec->coord;
    struct cmd_call *call = &running->call;

    if (!piece_locate(coord, call, piece->note.commands, &chosen) ||
        !has_all_slots(exec, call))
        return false;
    running->may_be_answered = piece->note.copies == 0;
    running->commands = piece_commands(coord, &running->count);
    if (parallel_must_wait(exec, call) ||
        (waits_for_values(coord, piece) &&
         disk_values_fetch_heads(call, call->keys, call->key_count)))
        return true;
    for (uint32_t i = 0; i < running->count; i++) {
        const struct cmd_spec *spec = running->commands[i].spec;

        exec->has_reads |= spec == NULL || !(spec->flags & CMD_WRITE);
    }
    key_locks_prefetch(call);
    key_locks_take(call);
    journal_group_begin(call->store, call->env->slots, call->env->slot_count);
    if (!waits_for_values(coord, piece) || has_values(running))
        run_locked(running);
    cmd_slots_unlock(call);
    return true;
}

/* ---- The request ---- */

/* Recovery allows for this, so a slow ring does not deny its own windows. */
static void
note_lifetime(struct local_set *local, const struct ledger_record *piece)
{
    int64_t held_us = (local->sets->time.now_ms - piece->since_ms) * 1000;

    local->windows.held_us += (held_us - local->windows.held_us) / 16;
}

void
run_execute(struct execution *exec, const struct cmd_call *request,
            const struct window_head *head)
{
    struct local_set *local = exec->local;
    struct ledger_record *piece = ledger_find(&local->ledger, head->window);
    struct ledger_record *previous =
        ledger_find(&local->ledger, head->previous);
    struct buf *notes = &exec->coord->windows.notes;
    struct running running = {.exec = exec,
                              .call = *request,
                              .versions = wire_reader(request->args[3]),
                              .data_bytes = store_data_bytes(request->store)};
    struct bytes chosen = wire_bytes(&running.versions);
    struct cmd_call *call = &running.call;
    struct window_head held;
    bool is_sound = chosen.size > 0;

    if (piece == NULL || piece->note.kind != LEDGER_PIECE ||
        !window_head_read(piece->note.head, &held)) {
        exec->logged_as = NULL;
        entry_append_text(exec, call, WINDOW_REFUSED);
        return;
    }
    if (piece->is_running) {
        set_locks_await(exec->coord, exec->op, 0);
        return;
    }
    if (previous != NULL && is_sound) {
        struct passage *passage = &exec->op->passage;

        if (passage->found == 0) passage->found = local->sets->ledgers.serial;
        passage_hasten(exec->coord, local, previous, passage->found);
        set_locks_await(exec->coord, exec->op, 0);
        return;
    }
    notes->used = 0;
    ledger_note_write(notes,
                      &(struct ledger_note){.kind = LEDGER_REMOVAL,
                                            .transaction = head->window});
    exec->notes = buf_bytes(notes);
    note_lifetime(local, piece);
    if (is_sound) {
        call->wall_ms = (int64_t)max_u64(
            max_u64((uint64_t)head->wall_ms, (uint64_t)held.wall_ms),
            (uint64_t)piece->passed_ms);
        CHECK_RULES(window_check_run(local, piece, head, call->wall_ms));
        running.moment.bits =
            max_u64(held.stamp,
                    backdate_moment(call->store, NULL, 0, head->wall_ms).bits);
        piece->is_running = true;
        parallel_begin(exec);
        is_sound = run_piece(&running, piece, chosen);
        execution_end(exec->sets);
        /* Its entry has freed it otherwise. */
        if (!exec->has_appended) piece->is_running = false;
    }
    if (!is_sound) entry_append_text(exec, call, WINDOW_REFUSED);
    if (exec->has_appended) set_locks_wake(exec->coord);
}
