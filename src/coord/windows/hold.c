/*
 * A piece cannot refuse to run, so every check is made here. The slots stay
 * locked until the entry is appended. A command that is executing on one of the
 * keys would otherwise take effect after the hold.
 */
#include "coord/windows/hold.h"

#include "base/number.h"
#include "cluster/replication/host/forks/own_writes.h"
#include "cluster/replication/host/pause.h"
#include "cluster/replication/host/transactions.h"
#include "coord/frames.h"
#include "coord/one_set/entry.h"
#include "coord/one_set/flush_step.h"
#include "coord/one_set/parallel.h"
#include "coord/windows/access.h"
#include "coord/windows/passage.h"
#include "coord/windows/piece.h"
#include "coord/windows/script_replies.h"
#include "redis/command/attempt.h"
#include "redis/command/buffer_budget.h"
#include "redis/command/clock.h"
#include "redis/command/disk_values.h"
#include "redis/command/gates.h"
#include "redis/command/key_locks.h"
#include "redis/command/outbox.h"
#include "storage/store/backdate.h"
#include "storage/txn/key_set.h"

enum {
    MAXMEMORY_SHARE = 4, /* for all ledgers of a node, as for prepares */
    LEDGER_BYTES_MAX = 256 << 20,
    EARLY_BYTES_MIN = 1024, /* a smaller value is simply logged */
    REPLY_BYTES_MAX = 4 << 20,
    GROWTH_BYTES_MAX = 1 << 20,
    SCRIPT_BYTES_MAX = 1 << 20, /* of its keys; it could not be handed over */
};

struct holding {
    struct execution *exec;
    struct cmd_call call; /* with the keys of all commands */
    const struct window_head *head;
    struct piece_command *commands;
    uint32_t count;
    size_t growth;          /* of strings, by the commands so far */
    size_t returned;        /* the values that its writes so far may return */
    uint8_t forbidden;      /* the effects that any of its commands forbids */
    struct key_set written; /* so far, with such an effect */
};

/* A seal, a backup and a flush each wait for an empty ledger. */
static bool
takes_pieces(const struct local_set *local, const struct cmd_call *request,
             const struct window_head *head)
{
    const struct sets *sets = local->sets;
    uint64_t most = (uint64_t)settings_int(request->env->shared->settings,
                                           SETTING_MAXMEMORY);

    return !transactions_are_draining(local) && !sets_are_paused(sets) &&
           sets->time.now_ms >= local->flush_ms &&
           flush_lock_of(local) == NULL &&
           local->ledger.bytes < LEDGER_BYTES_MAX &&
           (most == 0 || sets->ledgers.bytes <= most / MAXMEMORY_SHARE) &&
           ledger_find(&local->ledger, head->window) == NULL;
}

/* ---- Before the slots are locked ---- */

/* Return true if values are being read from disk. A piece that waited for them
 * later would hold up all that are ordered after it. */
static NOINLINE bool
fetch_values(struct holding *holding)
{
    struct cmd_call *call = &holding->call, one = *call;
    bool must_wait = disk_values_fetch_heads(call, call->keys, call->key_count);

    for (uint32_t i = 0; i < holding->count; i++) {
        const struct piece_command *command = &holding->commands[i];

        piece_focus(holding->exec->coord, &one, call, command);
        must_wait |= disk_values_may_be_needed(&one) &&
                     cmd_fetch(&one, &call->keys[command->first_key],
                               command->key_count);
    }
    return must_wait;
}

/* ---- With the slots locked ---- */

/* Return the size to which a command may extend a string by an offset. */
static NOINLINE size_t
reach_of(const struct holding *holding, const struct piece_command *command)
{
    const char *name = command->spec->name;
    bool has_fields = strcmp(name, "bitfield") == 0;
    bool is_in_bits = has_fields || strcmp(name, "setbit") == 0;
    struct cmd_call one = holding->call;
    uint64_t most = 0;

    if (!is_in_bits && strcmp(name, "setrange") != 0) return 0;
    piece_focus(holding->exec->coord, &one, &holding->call, command);
    for (uint32_t i = 2; i < (has_fields ? one.arg_count : 3); i++) {
        struct bytes text = one.args[i];
        bool is_index = text.size > 0 && text.data[0] == '#';
        int64_t offset;

        if (number_parse_int(
                bytes_of(text.data + is_index, text.size - is_index),
                &offset) &&
            offset > 0 && offset <= UINT32_MAX)
            most = max_u64(most, (uint64_t)offset * (is_index ? 64 : 1));
    }
    return is_in_bits ? most / 8 : most;
}

/* A piece makes all of its replies at once, before any budget counts them.
 * Beyond this many bytes, further ones wait for another window. */
static size_t
reply_bytes_max(const struct holding *holding)
{
    return min_u64(buffer_budget_bytes(holding->call.env), REPLY_BYTES_MAX);
}

static void
limit_returned(struct holding *holding, struct piece_command *command,
               size_t bytes)
{
    if (holding->returned <= reply_bytes_max(holding)) {
        holding->returned += bytes;
    } else {
        command->fate = HOLD_FULL;
    }
}

static void
limit_script(struct holding *holding, struct piece_command *command)
{
    struct coord *coord = holding->exec->coord;
    size_t bytes = piece_value_bytes(&holding->call, command);
    struct cmd_call one = holding->call;

    if (bytes > SCRIPT_BYTES_MAX) {
        command->fate = HOLD_ALONE;
        return;
    }
    piece_focus(coord, &one, &holding->call, command);
    limit_returned(holding, command, script_replies_expect(coord, &one, bytes));
}

/* Nothing is evicted while a piece runs, so it must not add much. */
static inline void
limit_growth(struct holding *holding, struct piece_command *command)
{
    size_t reach = reach_of(holding, command);

    if (reach == 0) return;
    if (holding->growth > GROWTH_BYTES_MAX) {
        command->fate = HOLD_FULL;
    } else {
        holding->growth +=
            reach - min_u64(reach, piece_value_bytes(&holding->call, command));
    }
}

static void
measure(struct holding *holding)
{
    for (uint32_t i = 0; i < holding->count; i++) {
        struct piece_command *command = &holding->commands[i];

        if (command->spec == NULL) continue;
        if (command->spec->flags & CMD_NESTS) {
            limit_script(holding, command);
        } else if ((command->spec->flags & (CMD_RENEWS | CMD_HEAD)) ==
                       CMD_RENEWS &&
                   command->spec->key_shape == CMD_KEYS_ONE) { /* GETEX */
            limit_returned(holding, command,
                           piece_value_bytes(&holding->call, command));
        } else if (command->spec->batching == CMD_BATCHING_LARGE &&
                   command->spec->key_shape == CMD_KEYS_ONE) {
            limit_growth(holding, command);
        } else if (!(command->spec->flags & (CMD_WRITE | CMD_HEAD))) {
            command->is_large =
                piece_value_bytes(&holding->call, command) >= EARLY_BYTES_MIN;
        }
    }
}

static bool
has_changed(const struct cmd_call *one)
{
    const char *token = one->args[1].data;

    return store_has_changed(
        one->store, &one->key,
        (struct watch_token){bytes_little(token, 8), token[8] != 0},
        one->wall_ms);
}

/* Only a request of its own can follow a key that has moved, or wait for a
 * lease, for provisional writes or for another owner's value. */
static enum hold_fate
judge_in_store(const struct holding *holding, const struct cmd_call *one)
{
    const struct execution *exec = holding->exec;
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(one, &count);

    if (cmd_keys_are_moving(one->env->shared) && cmd_has_leaving_key(one))
        return HOLD_LATER;
    for (uint32_t i = 0; i < count; i++) {
        if (!sets_has_slot(exec->local, keys[i].slot) ||
            own_writes_are_in(exec->sets, keys[i].slot) ||
            (disk_values_may_be_needed(one) &&
             store_is_stub(one->store, &keys[i])))
            return HOLD_ALONE;
    }
    if (cmd_is_excluded(one)) return HOLD_LOCKED;
    if (window_is_request(one->spec))
        return has_changed(one) ? HOLD_CHANGED : HOLD_HELD;
    if (UNLIKELY(one->spec->flags & CMD_ATTEMPT))
        return attempt_has_its_needs(one) ? HOLD_HELD : HOLD_ALONE;
    if (!piece_may_grow(one->spec)) return HOLD_HELD;
    /* A script may only delete, and must then still run. */
    if (!exec->has_room)
        return one->spec->flags & CMD_NESTS ? HOLD_ALONE : HOLD_FAILED;
    return gates_names_overfull(one) ? HOLD_ALONE : HOLD_HELD;
}

/* The reply travels with HELD but stays out of the log. RUN checks the version.
 * A read that causes an event is left to RUN. */
static void
read_early(struct cmd_call *one, uint32_t position, struct buf *early)
{
    struct reply *reply = one->reply;
    size_t start = reply->out.used, events = outbox_mark(one->env);
    uint64_t version;

    if (!cmd_batch_version(one, &version)) return;
    cmd_run_located(one);
    if (one->result == CMD_DONE && !reply->is_broken && reply->errors == 0 &&
        outbox_mark(one->env) == events &&
        buf_reserve(early, reply->out.used - start + 32) == ERR_OK) {
        wire_put_varint(early, position);
        wire_put_u8(early, HOLD_EARLY);
        wire_put_u64(early, version);
        wire_put_bytes(early, buf_rest(&reply->out, start));
    }
    outbox_discard(one->env, events);
    reply->out.used = start;
    reply->is_broken = false;
}

static void
screen_in_store(struct holding *holding)
{
    struct coord *coord = holding->exec->coord;
    struct buf *early = &coord->windows.early;
    struct cmd_call one = holding->call;

    for (uint32_t i = 0; i < holding->count; i++) {
        struct piece_command *command = &holding->commands[i];

        if (command->fate != HOLD_HELD) continue;
        piece_focus(coord, &one, &holding->call, command);
        command->access =
            command->spec != NULL ? access_of(&one) : ACCESS_OF_WATCH;
        holding->forbidden |= command->access.forbids;
        command->fate = (uint8_t)judge_in_store(holding, &one);
        if (command->fate != HOLD_HELD || !command->is_large) continue;
        if (early->used > reply_bytes_max(holding)) {
            command->fate = HOLD_FULL;
        } else {
            read_early(&one, command->position, early);
        }
    }
}

/* ---- With the sets' lock too ---- */

static enum hold_fate
judge_key(const struct holding *holding, const struct store_key *key,
          struct ledger_access access)
{
    const struct local_set *local = holding->exec->local;
    const struct ledger *ledger = &local->ledger;

    if (set_locks_is_claimed(local, key->hash) ||
        (ledger->prepares > 0 && ledger_holder(ledger, key->hash) != NULL))
        return HOLD_LOCKED;
    if (!ledger_may_hold(ledger->totals, key->hash, true)) return HOLD_HELD;
    for (const struct ledger_lock *lock = NULL;
         (lock = ledger_next_hold(ledger, key->hash, lock));) {
        if (!passage_are_compatible(&lock->record->note, holding->head->orderer,
                                    holding->head->flags & WINDOW_WIDE) ||
            access_excludes(lock->access, access))
            return HOLD_LOCKED;
    }
    return HOLD_HELD;
}

/* Return false if an earlier command of the piece may have an effect on the key
 * that this one forbids. */
static NOINLINE bool
follows_piece(struct holding *holding, const struct store_key *key,
              struct ledger_access access)
{
    if (access.forbids != 0 &&
        key_set_find(&holding->written, key) != KEY_SET_NONE)
        return false;
    return !(access.does & holding->forbidden) ||
           key_set_add(&holding->written, key) != KEY_SET_NONE;
}

/* Append the keys of the commands that are held. */
static void
screen_in_ledger(struct holding *holding, struct buf *out)
{
    for (uint32_t i = 0; i < holding->count; i++) {
        struct piece_command *command = &holding->commands[i];
        const struct store_key *keys = &holding->call.keys[command->first_key];
        struct ledger_access access = command->access;
        size_t start = out->used;

        for (uint32_t k = 0;
             k < command->key_count && command->fate == HOLD_HELD; k++) {
            command->fate = (uint8_t)judge_key(holding, &keys[k], access);
            if (UNLIKELY(holding->forbidden != 0) &&
                !follows_piece(holding, &keys[k], access))
                command->fate = HOLD_LOCKED;
            ledger_hold_write(out, keys[k].slot, keys[k].hash, access);
        }
        if (command->fate != HOLD_HELD) out->used = start;
    }
}

static void
reply_verdicts(const struct holding *holding)
{
    struct buf *out = &holding->call.reply->out;

    wire_put_u8(out, WINDOW_TAG);
    wire_put_u64(out, (uint64_t)holding->head->wall_ms);
    wire_put_u64(out, holding->head->tenure);
    for (uint32_t i = 0; i < holding->count; i++) {
        const struct piece_command *command = &holding->commands[i];

        if (LIKELY(command->fate == HOLD_HELD)) continue;
        wire_put_varint(out, command->position);
        wire_put_u8(out, command->fate);
        if (command->fate == HOLD_FAILED)
            wire_put_bytes(out, bytes_str(gates_oom(&holding->call).text));
    }
}

static void
log_piece(struct holding *holding, struct bytes commands)
{
    struct execution *exec = holding->exec;
    struct windows *windows = &exec->coord->windows;
    const struct window_head *head = holding->head;
    struct buf *fields = &windows->fields, *reply = &holding->call.reply->out;
    size_t keys_at;

    fields->used = windows->notes.used = 0;
    wire_put_u64(fields, head->orderer);
    window_head_write(fields, head);
    keys_at = fields->used;
    screen_in_ledger(holding, fields);
    if (fields->used > keys_at)
        ledger_note_write(&windows->notes,
                          &(struct ledger_note){
                              .kind = LEDGER_PIECE,
                              .transaction = head->window,
                              .slot = holding->call.key.slot,
                              .copies = (head->flags & WINDOW_WIDE) != 0,
                              .sets = bytes_of(fields->data, LEDGER_SET_BYTES),
                              .keys = buf_rest(fields, keys_at),
                              .head = bytes_of(fields->data + LEDGER_SET_BYTES,
                                               keys_at - LEDGER_SET_BYTES),
                              .commands = commands});
    reply_verdicts(holding);
    entry_append(exec, buf_rest(reply, exec->reply_start), bytes_of(NULL, 0),
                 buf_bytes(&windows->notes));
    /* Without them, RUN logs the replies. */
    if (buf_reserve(reply, windows->early.used) == ERR_OK)
        wire_put_raw(reply, buf_bytes(&windows->early));
}

/* Values that do not stay in memory together are read at RUN instead. */
static bool
must_wait(struct holding *holding)
{
    struct execution *exec = holding->exec;
    struct coord *coord = exec->coord;

    return parallel_must_wait(exec, &holding->call) ||
           ((store_external_count(coord->store) > 0 ||
             store_paged_count(coord->store) > 0) &&
            op_age_ms(coord, exec->op) < coord->timeout_ms / 4 &&
            fetch_values(holding));
}

void
hold_execute(struct execution *exec, const struct cmd_call *request,
             struct window_head *head)
{
    struct holding holding = {.exec = exec, .call = *request, .head = head};
    struct cmd_call *call = &holding.call;
    struct coord *coord = exec->coord;

    if (!takes_pieces(exec->local, request, head)) {
        entry_append_text(exec, call, WINDOW_REFUSED);
        return;
    }
    head->tenure = rset_own_tenure(exec->local->log);
    parallel_begin(exec);
    if (!piece_locate(coord, call, request->args[3], NULL)) {
        execution_end(exec->sets);
        entry_append_text(exec, call, BYTES_LIT(REQUEST_UNKNOWN_ERROR));
        return;
    }
    holding.commands = piece_commands(coord, &holding.count);
    if (must_wait(&holding)) {
        execution_end(exec->sets);
        return;
    }
    key_locks_take(call);
    measure(&holding);
    cmd_clock_update(call);
    coord->windows.early.used = 0;
    screen_in_store(&holding);
    head->wall_ms = call->wall_ms;
    head->stamp =
        backdate_moment(call->store, call->keys, call->key_count, call->wall_ms)
            .bits;
    lock_yield();
    (void)execution_lock(exec->sets);
    /* Another worker may have begun a flush or a pause meanwhile. */
    if (takes_pieces(exec->local, request, head)) {
        log_piece(&holding, request->args[3]);
    } else {
        entry_append_text(exec, call, WINDOW_REFUSED);
    }
    cmd_slots_unlock(call);
    execution_end(exec->sets);
    key_set_deinit(&holding.written);
}
