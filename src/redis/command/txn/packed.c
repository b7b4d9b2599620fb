/*
 * KULA.EXEC: packing what a client has queued, and running it. Who runs it
 * holds the locks of all its keys' slots, watched ones included, so it is all
 * or nothing there; what it changed leaves in one frame.
 */
#include "redis/command/txn/packed.h"

#include "base/memory.h"
#include "base/number.h"
#include "bus/wire.h"
#include "redis/command/gates.h"
#include "redis/command/pubsub.h"
#include "redis/command/txn/large_copy.h"
#include "redis/command/txn/multi_inside.h"
#include "redis/command/txn/whole_exec.h"
#include "storage/persist/journal.h"
#include "storage/store/eviction/pressure.h"

enum { NUMBER_ROOM = NUMBER_INT_ROOM, WAS_ABSENT = STORE_LOW_DBS };

/* ---- reading ---- */

static bool
number_at(const struct cmd_call *call, uint64_t at, int64_t most,
          int64_t *value)
{
    return at < call->arg_count && number_parse_int(call->args[at], value) &&
           *value >= 0 && *value <= most;
}

bool
packed_open(struct packed_reader *reader, const struct cmd_call *call)
{
    int64_t databases, watched, commands;

    if (!number_at(call, 1, STORE_DBS, &databases)) databases = 0;
    if (!number_at(call, 2, call->arg_count, &watched) ||
        !number_at(call, 3 + 3 * (uint64_t)watched, call->arg_count, &commands))
        return false;
    *reader = (struct packed_reader){
        .call = call,
        .watched_at = 3,
        .watched_left = (uint32_t)watched,
        .command_at = 4 + 3 * (uint32_t)watched,
        .command_count = (uint32_t)commands,
        .commands_left = (uint32_t)commands,
        .db = call->client != NULL ? call->client->db : 0,
        .db_count = (uint16_t)databases,
    };
    return true;
}

/* A malformed token counts as changed. */
bool
packed_next_watched(struct packed_reader *reader, struct store_key *key,
                    struct watch_token *token)
{
    const struct cmd_call *call = reader->call;
    uint32_t at = reader->watched_at;
    int64_t db = 0, value = 0;

    if (reader->watched_left == 0) return false;
    if (!number_at(call, at, 2 * STORE_DBS - 1, &db) ||
        !number_parse_int(call->args[at + 2], &value)) {
        db = 0;
        value = 1;
    }
    *key = store_key(call->store, (uint32_t)(db >> 5 << 4 | (db & 15)),
                     call->args[at + 1]);
    *token = (struct watch_token){(uint64_t)value, db & WAS_ABSENT};
    reader->watched_at += 3;
    reader->watched_left--;
    return true;
}

uint32_t
packed_db_after(const struct cmd_call *call,
                const struct named_command *command)
{
    uint32_t db = command->spec->route == CMD_ROUTE_SELECT && call->env != NULL
                      ? key_locks_db_arg(call, command->args[1])
                      : STORE_DBS;

    return db < STORE_DBS ? db : command->db;
}

bool
packed_next_command(struct packed_reader *reader, struct named_command *command)
{
    const struct cmd_call *call = reader->call;
    uint32_t at = reader->command_at;
    int64_t count;

    if (reader->commands_left == 0 ||
        !number_at(call, at, (int64_t)call->arg_count - at - 1, &count) ||
        count == 0)
        return false;
    command->args = &call->args[at + 1];
    command->arg_count = (uint32_t)count;
    command->spec = cmd_find(command->args, command->arg_count);
    command->db = reader->db;
    if (command->spec == NULL || (command->spec->flags & CMD_INTERNAL) ||
        !cmd_has_arity(command->spec, command->arg_count))
        return false;
    if (command->spec->route == CMD_ROUTE_SELECT)
        reader->db = packed_db_after(
            &(struct cmd_call){.env = call->env, .db_count = reader->db_count},
            command);
    reader->command_at += 1 + (uint32_t)count;
    reader->commands_left--;
    return true;
}

/* A malformed transaction gets no keys. */
bool
packed_locate(struct cmd_call *call)
{
    struct named_command command;
    struct packed_reader reader;
    struct watch_token token;
    struct store_key key;

    if (!packed_open(&reader, call)) return true;
    call->db_count = reader.db_count;
    while (packed_next_watched(&reader, &key, &token)) {
        if (!key_locks_append(call, &call->env->keys, &key)) return false;
    }
    while (packed_next_command(&reader, &command)) {
        if ((call->spec->flags & CMD_READONLY) &&
            !packed_only_reads(command.spec)) {
            call->key_count = 0;
            return true;
        }
        if (!key_locks_append_command(call, &command)) return false;
    }
    if (reader.commands_left > 0) call->key_count = 0;
    return true;
}

bool
packed_has_claim(const struct cmd_call *call)
{
    struct named_command command;
    struct packed_reader reader;

    if (!packed_open(&reader, call) || reader.watched_left > 0) return false;
    while (packed_next_command(&reader, &command)) {
        if (command.spec->is_claim) return true;
    }
    return false;
}

enum write_class
packed_classify(const struct bytes *args, uint32_t count)
{
    const struct cmd_call call = {.args = args, .arg_count = count};
    struct named_command command;
    struct packed_reader reader;

    if (!packed_open(&reader, &call) || reader.watched_left > 0)
        return WRITE_CONDITIONAL;
    while (packed_next_command(&reader, &command)) {
        if ((command.spec->flags & CMD_WRITE) &&
            write_class_of(command.spec, command.args, command.arg_count) ==
                WRITE_CONDITIONAL) {
            return WRITE_CONDITIONAL;
        }
    }
    return WRITE_UPDATE;
}

/* ---- running ---- */

static bool
watched_are_unchanged(struct packed_reader *reader)
{
    const struct cmd_call *call = reader->call;
    struct watch_token token;
    struct store_key key;

    while (packed_next_watched(reader, &key, &token)) {
        if (store_has_changed(call->store, &key, token, call->wall_ms))
            return false;
    }
    return true;
}

static void
run_commands(struct cmd_call *call, struct packed_reader *reader,
             struct whole_exec *exec)
{
    const struct bytes *written = NULL;
    struct named_command command;

    while (packed_next_command(reader, &command)) {
        struct cmd_call inner = {
            .env = call->env,
            .asker = call->asker,
            .client = call->client,
            .spec = command.spec,
            .args = command.args,
            .arg_count = command.arg_count,
            .reply = call->reply,
            .store = call->store,
            .wall_ms = call->wall_ms,
            .all_locked = true,
            .is_in_exec = true,
            .db_count = reader->db_count,
            .nest = call->nest,
        };

        pubsub_note_queued(&inner, &written);
        whole_exec_run(exec, &inner);
    }
}

struct survey {
    uint32_t multipliers; /* see whole_exec.h */
    bool has_write, has_large_copy;
};

static struct survey
survey_commands(struct packed_reader reader)
{
    bool has_log = journal_log(reader.call->store) != NULL;
    struct named_command command;
    struct survey survey = {0};

    if (!(reader.call->spec->flags & CMD_WRITE)) return survey;
    while (packed_next_command(&reader, &command)) {
        if (!(command.spec->flags & CMD_WRITE)) continue;
        survey.has_write = true;
        survey.multipliers += whole_exec_is_multiplier(command.spec);
        survey.has_large_copy |=
            has_log && large_copy_is_queued(reader.call, &command);
    }
    return survey;
}

/* See expansion.h. */
static bool
may_be_refused(const struct cmd_call *call)
{
    return (call->spec->flags & CMD_WRITE) &&
           (gates_names_overfull(call) || store_is_overfull(call->store));
}

static void
run_whole(struct cmd_call *call, struct packed_reader *reader)
{
    struct survey survey = survey_commands(*reader);
    struct whole_exec exec;

    if (may_be_refused(call) || survey.has_large_copy) {
        cmd_defer(call, CMD_SPANNING);
        return;
    }
    whole_exec_begin(&exec, call,
                     survey.has_write &&
                         whole_exec_needs_undo(call, survey.multipliers));
    reply_array(call->reply, reader->command_count);
    key_locks_swap(call->env);
    run_commands(call, reader, &exec);
    key_locks_swap(call->env);
    (void)whole_exec_end(&exec, call);
}

void
packed_run(struct cmd_call *call)
{
    uint32_t db = call->client->db;
    struct packed_reader reader;

    if (!packed_open(&reader, call) ||
        (call->key_count == 0 && call->nest == NULL)) {
        reply_error(call->reply, "ERR malformed transaction from another node");
        return;
    }
    if (!watched_are_unchanged(&reader)) {
        reply_null_array(call->reply);
        return;
    }
    if (call->nest == NULL) {
        run_whole(call, &reader);
    } else { /* the nest can undo it */
        reply_array(call->reply, reader.command_count);
        run_commands(call, &reader, &(struct whole_exec){0});
    }
    call->client->db = db;
}

/* ---- statistics ---- */

/* Take a reply's first line and its string, if any. Return how many elements
 * follow. */
static uint64_t
skip_header(struct wire_reader *in)
{
    uint8_t type = wire_u8(in);
    const char *start = in->at;
    int64_t count;

    while (wire_u8(in) != '\r' && !in->is_bad)
        ;
    if (wire_u8(in) != '\n' ||
        !number_parse_int(bytes_of(start, (size_t)(in->at - start) - 2),
                          &count) ||
        count < 0)
        return 0;
    switch (type) {
    case '$':
    case '=': (void)wire_take(in, (uint64_t)count + 2); return 0;
    case '*':
    case '~':
    case '>': return (uint64_t)count;
    case '%': return 2 * (uint64_t)count;
    default: return 0;
    }
}

void
packed_count_errors(const struct cmd_call *call, struct bytes reply,
                    bool is_mixed)
{
    struct wire_reader in = wire_reader(reply);
    struct cmd_env *env = call->env;
    struct named_command command;
    struct packed_reader reader;

    if (!packed_open(&reader, call) || skip_header(&in) != reader.command_count)
        return;
    while (packed_next_command(&reader, &command)) {
        const char *start = in.at;

        for (uint64_t left = 1; left > 0 && !in.is_bad; left--)
            left += skip_header(&in);
        if (in.is_bad || *start != '-' ||
            (is_mixed && command.spec->key_shape == CMD_KEYS_NONE &&
             (command.spec->route == CMD_ROUTE_BY_KEYS ||
              command.spec->route == CMD_ROUTE_READ_SLOT)))
            continue;
        metric_add(&env->stats[command.spec->index].failed, 1);
        metric_add(&env->metrics.error_replies, 1);
        error_stats_note(&env->errors,
                         bytes_of(start, (size_t)(in.at - start)));
    }
}

/* ---- packing ---- */

bool
packed_is_harmless(const struct cmd_spec *spec)
{
    return strcmp(spec->name, "ping") == 0 || strcmp(spec->name, "echo") == 0 ||
           strcmp(spec->name, "time") == 0 || spec->route == CMD_ROUTE_SELECT ||
           ((spec->flags & CMD_PUBSUB) && (spec->flags & CMD_MAY_REPLICATE));
}

bool
packed_only_reads(const struct cmd_spec *spec)
{
    return !(spec->flags & (CMD_WRITE | CMD_MAY_REPLICATE | CMD_ANY_KEYS)) &&
           (spec->key_shape != CMD_KEYS_NONE ? (spec->flags & CMD_READONLY) != 0
                                             : packed_is_harmless(spec));
}

enum packed_kind
packed_kind(const struct client *client)
{
    const struct multi_state *multi = client->multi;
    bool has_keys = client->watched_count > 0;
    bool is_mixed = false;
    uint32_t i;

    for (i = 0; i < multi->count; i++) {
        const struct cmd_spec *spec = multi->queue[i].spec;

        if (spec->key_shape != CMD_KEYS_NONE) {
            has_keys = true;
        } else if (!packed_is_harmless(spec)) {
            is_mixed = true;
        }
        if (cmd_is_over_all_keys(spec) || spec->route == CMD_ROUTE_WAIT)
            has_keys = true;
        /* does it run at all? then what is behind goes to another database */
        if (client->watched_count > 0 && spec->route == CMD_ROUTE_SELECT)
            is_mixed = true;
    }
    if (!has_keys) return PACKED_HERE;
    return is_mixed ? PACKED_MIXED : PACKED_WHOLE;
}

uint32_t
packed_count(const struct client *client)
{
    return client->multi->count;
}

const struct bytes *
packed_at(const struct client *client, uint32_t at,
          const struct cmd_spec **spec, uint32_t *arg_count)
{
    const struct queued *queued = &client->multi->queue[at];

    *spec = queued->spec;
    *arg_count = queued->arg_count;
    return queued->args;
}

static uint32_t
db_after_queue(const struct cmd_call *call)
{
    const struct multi_state *multi = call->client->multi;
    uint32_t db = call->client->db, i;

    for (i = 0; i < multi->count; i++) {
        const struct queued *queued = &multi->queue[i];
        const struct named_command command = {queued->spec, queued->args,
                                              queued->arg_count, db};

        db = packed_db_after(call, &command);
    }
    return db;
}

struct packer {
    struct bytes *args;
    char *numbers;
    uint32_t arg_count, number_count;
};

static void
pack_number(struct packer *packer, int64_t value)
{
    char *at = packer->numbers + (size_t)NUMBER_ROOM * packer->number_count++;

    packer->args[packer->arg_count++] =
        bytes_of(at, number_format_int(at, value));
}

struct bytes *
packed_make(const struct cmd_call *call, uint32_t *arg_count, char **numbers)
{
    const struct cmd_shared *shared = call->env->shared;
    const struct client *client = call->client;
    const struct multi_state *multi = client->multi;
    uint32_t room = 4 + 3 * client->watched_count, i, k;
    uint32_t number_room = 3 + 2 * client->watched_count + multi->count;
    struct packer packer = {0};

    for (i = 0; i < multi->count; i++)
        room += 1 + multi->queue[i].arg_count;
    packer.args = mem_must_array(NULL, room, sizeof(*packer.args));
    packer.numbers = mem_must_array(NULL, number_room, NUMBER_ROOM);
    packer.args[packer.arg_count++] = multi->flags & CMD_ANY_KEYS
                                          ? BYTES_LIT("kula.exec_nested")
                                          : BYTES_LIT("kula.exec");
    pack_number(&packer,
                (uint32_t)settings_int(shared->settings, SETTING_DATABASES));
    pack_number(&packer, client->watched_count);
    for (i = 0; i < client->watched_count; i++) {
        const struct watched *watched = &client->watched[i];

        pack_number(&packer, watched->db >> 4 << 5 | (watched->db & 15) |
                                 (watched->token.is_absent ? WAS_ABSENT : 0));
        packer.args[packer.arg_count++] =
            bytes_of(watched->name, watched->name_bytes);
        pack_number(&packer, (int64_t)watched->token.value);
    }
    pack_number(&packer, multi->count);
    for (i = 0; i < multi->count; i++) {
        pack_number(&packer, multi->queue[i].arg_count);
        for (k = 0; k < multi->queue[i].arg_count; k++)
            packer.args[packer.arg_count++] = multi->queue[i].args[k];
    }
    *arg_count = packer.arg_count;
    *numbers = packer.numbers;
    return packer.args;
}

void
packed_leave(const struct cmd_call *call)
{
    call->client->db = db_after_queue(call);
    multi_discard(call->client);
}
