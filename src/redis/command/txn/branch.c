/*
 * The handlers of branch_format.h. They run under the slot locks, and whatever
 * is not to last is undone before those are released:
 *
 *     staging   save the real entries, put the staged ones in, run, save the
 *               staged ones, put the real ones back
 *     imports   save the entries, put the excerpts in, run, put them back
 *
 * The log is muted meanwhile. A commit runs the same commands again, with the
 * same time and limits and on keys of the same versions, so it has the same
 * effect. If it runs out of memory, it is undone.
 */
#include "base/err.h"
#include "base/memory.h"
#include "redis/command/collections.h"
#include "redis/command/families.h"
#include "redis/command/key_locks.h"
#include "redis/command/notify.h"
#include "redis/command/outbox.h"
#include "redis/command/txn/large_copy.h"
#include "redis/command/txn/nest.h"
#include "redis/command/txn/span.h"
#include "redis/command/txn/trial.h"
#include "storage/object/codec.h"
#include "storage/persist/journal.h"
#include "storage/store/backdate.h"
#include "storage/store/collections/field_expiry.h"
#include "storage/store/write_context.h"
#include "storage/txn/branch_format.h"
#include "storage/txn/saved_keys.h"
#include "storage/types/type_ops.h"

struct branch {
    struct nest nest; /* must be first */
    struct cmd_call *call;
    struct branch_head head;
    struct key_set own;
    struct saved_keys *real; /* own keys, as they were before the request */
    struct saved_keys imported;
    struct buf missing;       /* names of keys that were claimed in vain */
    struct bytes few_args[6]; /* of the present command */
    struct bytes *args;       /* owned; if it has more */
    const struct store_key *destination; /* of its selection */
    struct bytes selection;              /* an excerpt, with ROLE_STORE */
    struct bytes imports;                /* of the present command */
    bool writes, wants_answers;
    bool lacks_preload;
    bool has_failed;   /* for lack of memory, or a malformed command */
    bool is_too_large; /* or for the limit of effects.h */
};

static void
reply_result(struct reply *reply, enum branch_result result)
{
    const char bytes[] = {BRANCH_TAG, (char)result};

    reply_raw(reply, bytes_of(bytes, sizeof(bytes)));
}

static void
reply_number(struct reply *reply, uint64_t value, size_t size)
{
    if (reply_room(reply, size)) wire_put_little(&reply->out, value, size);
}

/* Return where the block's data starts. */
static size_t
begin_block(struct reply *reply)
{
    reply_number(reply, 0, 4);
    return reply->out.used;
}

static void
end_block(struct reply *reply, size_t start)
{
    if (reply->out.used - start > UINT32_MAX) reply->is_broken = true;
    if (!reply->is_broken)
        bytes_put_little(reply->out.data + start - 4, reply->out.used - start,
                         4);
}

/* ---- before the commands ---- */

static bool
is_write(const struct branch_command *command)
{
    struct wire_reader args = wire_reader(command->args);
    const struct bytes words[] = {wire_bytes(&args), wire_bytes(&args)};
    const struct cmd_spec *spec = cmd_find(words, args.is_bad ? 1 : 2);

    return spec != NULL && (spec->flags & CMD_WRITE);
}

/* Return false if the slots of the imports must be locked first. */
static bool
survey(struct branch *branch)
{
    struct cmd_call *call = branch->call;
    struct wire_reader commands = wire_reader(call->args[2]);
    struct branch_command command;

    while (branch_read_command(&commands, &command)) {
        struct wire_reader imports = wire_reader(command.imports);
        struct branch_import import;

        branch->wants_answers |= command.wants_answer;
        branch->writes = branch->writes || is_write(&command);
        while (branch_read_import(&imports, &import)) {
            uint32_t slot = store_key(call->store, import.db, import.name).slot;

            branch->lacks_preload |=
                !excerpt_is_usable(call->store, import.excerpt,
                                   branch->head.phase == PHASE_PREPARE);
            if (key_locks_has(call->env, slot)) continue;
            cmd_slots_add(call->env, slot);
            cmd_defer(call, CMD_NEEDS_SLOTS);
        }
        branch->has_failed |= imports.is_bad;
    }
    branch->has_failed |= commands.is_bad;
    if (branch->head.phase == PHASE_PREPARE && call->stage == NULL &&
        !branch->wants_answers)
        return call->result != CMD_NEEDS_SLOTS; /* nothing runs yet */
    if (call->result == CMD_NEEDS_SLOTS) return false;
    branch->has_failed |=
        !key_set_borrow(&branch->own, call->keys, call->key_count);
    return true;
}

/* A short commit takes its time before it has the keys. It must not see what
 * others may have seen expire since. */
static bool
has_expired_since(const struct cmd_call *call, const struct store_key *key,
                  int64_t wall_ms)
{
    const struct collection *hash;
    const struct object *object;

    if (call->wall_ms <= wall_ms) return false;
    object = store_get(call->store, key, STORE_NO_TOUCH | STORE_HEAD, wall_ms);
    if (object == NULL) return false;
    if (object_is_expired(object, call->wall_ms)) return true;
    if (!object_is_indirect(object)) return false;
    hash = object_indirect(object).collection;
    return field_expiry_is_used(hash) &&
           hash_expired_count(hash, call->wall_ms) >
               hash_expired_count(hash, wall_ms);
}

/* A script may never use the copy of a key, or ask only for its idle time. So
 * its last request says which copies it has read. */
static bool
is_read_elsewhere(const struct cmd_call *call, uint32_t flags)
{
    if (!(flags & BRANCH_KEY_COPY) || (flags & BRANCH_KEY_EXPORT))
        return flags & BRANCH_KEY_EXPORT;
    return call->stage == NULL;
}

static enum branch_result
check_keys(const struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    struct wire_reader reader = branch->head.keys;
    int64_t wall_ms = branch->head.wall_ms;
    struct branch_key key;
    uint32_t i;

    if (branch->lacks_preload) return BRANCH_CHANGED;
    for (i = 0; branch_read_key(&reader, &key); i++) {
        struct watch_token token = {key.watch,
                                    (key.flags & BRANCH_KEY_WATCH_ABSENT) != 0};

        if ((key.flags & BRANCH_KEY_WATCH) &&
            store_has_changed(call->store, &call->keys[i], token,
                              branch->head.watch_ms))
            return BRANCH_WATCH_FAILED;
        if ((key.flags & BRANCH_KEY_VERSION) &&
            store_live_version(call->store, &call->keys[i], wall_ms) !=
                key.version)
            return BRANCH_CHANGED;
        if (call->stage == NULL && (branch->head.flags & BRANCH_SHORT) &&
            has_expired_since(call, &call->keys[i], wall_ms))
            return BRANCH_CONFLICT;
        if (is_read_elsewhere(call, key.flags))
            (void)store_get(call->store, &call->keys[i],
                            STORE_TOUCH | STORE_HEAD, wall_ms);
    }
    return BRANCH_OK;
}

static void
describe_keys(const struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    uint32_t i;

    for (i = 0; i < call->key_count; i++) {
        const struct object *object =
            store_get(call->store, &call->keys[i], STORE_NO_TOUCH | STORE_HEAD,
                      branch->head.wall_ms);

        reply_number(call->reply, object != NULL ? object_version(object) : 0,
                     8);
        /* DBSIZE counts an expired key until it is freed. */
        if (object == NULL)
            object = store_get(call->store, &call->keys[i],
                               STORE_NO_TOUCH | STORE_HEAD, 0);
        reply_number(call->reply,
                     object != NULL ? codec_plain_bytes(object) : 0, 8);
    }
}

/* ---- one command ---- */

static bool
has_key(const struct branch *branch, const struct store_key *key)
{
    return key_set_find(&branch->own, key) != KEY_SET_NONE ||
           saved_keys_has(&branch->imported, key);
}

static bool
claim(struct nest *nest, const struct store_key *key)
{
    struct branch *branch = (struct branch *)nest;

    if (has_key(branch, key)) return true;
    nest->is_abandoned = true;
    if (buf_reserve(&branch->missing, key->name.size + 10) == ERR_OK) {
        wire_put_bytes(&branch->missing, key->name);
    } else {
        branch->has_failed = true;
    }
    return false;
}

static void
mute(struct store *store, const struct key_set *set, bool is_muted)
{
    uint32_t i;

    for (i = 0; i < set->count; i++)
        journal_mute(store, set->keys[i].slot, is_muted);
}

static bool
put_imports(struct branch *branch, struct bytes imports)
{
    struct store *store = branch->call->store;
    struct wire_reader reader = wire_reader(imports);
    struct branch_import import;

    branch->imports = imports;
    while (branch_read_import(&reader, &import)) {
        struct store_key key = store_key(store, import.db, import.name);

        if (has_key(branch, &key)) continue;
        if (!saved_keys_save(&branch->imported, store, &key, COPY_TO_RESTORE))
            return false;
        journal_mute(store, key.slot, true);
        if (!excerpt_put(store, &key, import.excerpt, branch->head.wall_ms))
            return false;
    }
    return true;
}

/* Before a write. Staging has saved its keys already. */
static bool
save_for_undo(struct branch *branch, const struct store_key *key)
{
    return branch->call->stage != NULL || saved_keys_has(branch->real, key) ||
           saved_keys_has(&branch->imported, key) ||
           saved_keys_save(branch->real, branch->call->store, key,
                           COPY_TO_UNDO);
}

/* All sites of a MOVE or COPY must agree on whether its target database exists.
 * It does if the coordinator has listed the key there. */
static bool
locate_inner(const struct branch *branch, struct cmd_call *inner)
{
    if ((inner->spec->flags & CMD_OTHER_DB) &&
        !branch->head.limits.has_old_rules) {
        inner->db_count = STORE_DBS;
        if (!cmd_locate(inner, false)) return false;
        if (!has_key(branch, &inner->keys[1])) inner->db_count = 1;
    }
    return cmd_locate(inner, false);
}

static bool
make_call(struct branch *branch, const struct branch_command *command,
          struct cmd_call *inner)
{
    struct wire_reader reader = wire_reader(command->args);
    struct bytes *args = branch->few_args;
    const struct store_key *keys;
    uint32_t count, i;

    if (command->arg_count > ARRAY_LEN(branch->few_args)) {
        args = mem_try_resize(branch->args, command->arg_count * sizeof(*args));
        if (args == NULL) return false;
        branch->args = args;
    }
    for (i = 0; i < command->arg_count; i++)
        args[i] = wire_bytes(&reader);
    inner->args = args;
    inner->arg_count = command->arg_count;
    inner->spec = cmd_find(args, command->arg_count);
    inner->client->db = command->db;
    inner->client->proto = inner->reply->proto = command->proto;
    if (inner->spec == NULL || !cmd_has_arity(inner->spec, inner->arg_count) ||
        inner->spec->key_shape == CMD_KEYS_NONE ||
        (inner->spec->flags & (CMD_NESTS | CMD_IN_MULTI)) ||
        !cmd_stands_for_client(inner->spec) || !locate_inner(branch, inner))
        return false;
    keys = cmd_located_keys(inner, &count);
    for (i = 0; i < count; i++) {
        if (!has_key(branch, &keys[i]) || ((inner->spec->flags & CMD_WRITE) &&
                                           !save_for_undo(branch, &keys[i])))
            return false;
    }
    return true;
}

/* Complete the answer whose reply starts at `start`. */
static void
end_answer(struct branch *branch, size_t start, size_t outbox)
{
    struct reply *reply = branch->call->reply;

    if (branch->nest.is_abandoned && !reply->is_broken) {
        reply->out.data[start - 5] = 1;
        reply->out.used = start;
        reply_raw(reply, buf_bytes(&branch->missing));
    }
    end_block(reply, start);
    start = begin_block(reply);
    outbox_take(branch->call->env, outbox, &reply->out);
    end_block(reply, start);
}

/* Answers count once they are more than the client could be sent. A commit is
 * not limited if it has several sets, since FINISH cannot refuse. */
static bool
has_room(struct branch *branch, const struct cmd_call *inner)
{
    uint64_t most = inner->env->limits.out_normal.hard_bytes;
    size_t answers = inner->reply->out.used;

    if ((branch->call->stage == NULL &&
         (branch->head.flags & BRANCH_ONE_OF_MANY)) ||
        branch->head.phase != PHASE_NONE)
        return true;
    branch->is_too_large =
        !effects_have_room(inner,
                           most > 0 && answers > most ? answers - most : 0) ||
        !effects_may_grow(inner);
    return !branch->is_too_large;
}

/* The handler of ROLE_STORE. An empty collection deletes the key. */
static void
store_selection(struct cmd_call *call)
{
    struct branch *branch = (struct branch *)call->nest;
    struct bytes excerpt = branch->selection;
    enum value_type type = excerpt.size > 0 ? excerpt_type(excerpt) : TYPE_SET;

    if (type == TYPE_SET || type == TYPE_ZSET) {
        struct collection *to =
            cmd_open_new(call, branch->destination, type, false);

        branch->has_failed |= excerpt.size > 0 && !excerpt_load(to, excerpt);
    } else {
        branch->has_failed = true;
    }
    reply_ok(call->reply);
}

/* Run half of a command. It keeps its row, so it causes its usual events. */
static bool
run_half(struct branch *branch, const struct branch_command *command,
         struct cmd_call inner)
{
    struct wire_reader imports = wire_reader(command->imports);
    struct cmd_spec spec = *inner.spec;
    struct branch_import first;
    uint32_t at;

    if (!span_selects(&spec, inner.key_count, &at) ||
        !branch_read_import(&imports, &first))
        return false;
    branch->destination = &inner.keys[at];
    if (command->role == ROLE_STORE) {
        branch->selection = first.excerpt;
        spec.run = store_selection;
        inner.spec = &spec;
        cmd_run_located(&inner);
        return true;
    }
    if (!saved_keys_has(&branch->imported, branch->destination)) return false;
    cmd_run_located(&inner);
    return inner.reply->errors > 0 ||
           excerpt_write(inner.store, branch->destination,
                         &(struct excerpt_range){0}, inner.wall_ms,
                         &inner.reply->out);
}

static void
run_command(struct branch *branch, const struct branch_command *command)
{
    const struct cmd_call *call = branch->call;
    struct reply *reply = call->reply;
    size_t first = reply->out.used, outbox = outbox_mark(call->env), start;
    bool was_broken = reply->is_broken;
    struct cmd_call inner = {
        .env = call->env,
        .client = call->client,
        .reply = reply,
        .store = call->store,
        .wall_ms = branch->head.wall_ms,
        .all_locked = true,
        .is_in_exec = true,
        .is_in_script = (branch->head.flags & BRANCH_SCRIPT) != 0,
        .nest = &branch->nest,
    };

    reply_number(reply, 0, 1);
    start = begin_block(reply);
    if (put_imports(branch, command->imports) &&
        make_call(branch, command, &inner) && has_room(branch, &inner)) {
        if (command->role == ROLE_WHOLE) {
            cmd_run_located(&inner);
        } else if (!run_half(branch, command, inner)) {
            branch->has_failed = true;
        }
        branch->has_failed |= reply->out.used >= start + 4 &&
                              memcmp(reply->out.data + start, "-OOM", 4) == 0;
    } else {
        branch->has_failed = true;
    }
    if (call->stage == NULL) mute(call->store, &branch->imported.set, false);
    saved_keys_restore(&branch->imported, call->store);
    /* Each primary reports the changes to its own keys, as it commits them. */
    notify_sift(call->env, outbox, call->stage == NULL ? &branch->own : NULL);
    if (call->stage == NULL) outbox = outbox_mark(call->env);
    if (command->wants_answer && branch->head.phase != PHASE_FINISH) {
        end_answer(branch, start, outbox);
    } else {
        reply->out.used = first;
        outbox_discard(call->env, outbox);
        reply->is_broken = was_broken;
    }
    /* Only an intact BRANCH_OK changes the ledger. */
    if (reply->is_broken && branch->head.phase != PHASE_NONE)
        branch->has_failed = branch->is_too_large = true;
    reply->errors = 0;
}

static void
run_commands(struct branch *branch)
{
    struct cmd_call *call = branch->call;
    struct wire_reader reader = wire_reader(call->args[2]);
    uint32_t db = call->client->db;
    uint8_t proto = call->client->proto;
    struct branch_command command;

    effects_begin(call, false);
    key_locks_swap(call->env);
    while (!branch->has_failed && branch_read_command(&reader, &command))
        run_command(branch, &command);
    key_locks_swap(call->env);
    call->client->db = db;
    call->client->proto = call->reply->proto = proto;
}

/* ---- staging ---- */

static void
mute_all(const struct cmd_call *call, bool is_muted)
{
    uint32_t i;

    for (i = 0; i < call->env->slot_count; i++)
        journal_mute(call->store, call->env->slots[i], is_muted);
}

static void
swap_in(struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    uint32_t i;

    for (i = 0; i < branch->own.count && !branch->has_failed; i++) {
        const struct store_key *key = &branch->own.keys[i];

        if (!branch->writes && !saved_keys_has(call->stage, key)) continue;
        if (saved_keys_save(branch->real, call->store, key, COPY_TO_RESTORE)) {
            saved_keys_put(call->stage, call->store, key);
        } else {
            branch->has_failed = true;
        }
    }
}

static void
swap_out(struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    uint32_t i;

    for (i = 0; i < branch->real->set.count; i++) {
        branch->has_failed |= !saved_keys_stage(call->stage, call->store,
                                                &branch->real->set.keys[i],
                                                &branch->real->copies[i]);
    }
    saved_keys_restore(branch->real, call->store);
    if (call->stage->staged_bytes >
        call->stage->staged_largest +
            effects_limit(call->env, branch->head.flags & BRANCH_SCRIPT))
        branch->has_failed = branch->is_too_large = true;
}

static void
export_keys(struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    struct wire_reader reader = branch->head.keys;
    struct branch_key key;
    uint32_t i;

    for (i = 0; !branch->has_failed && branch_read_key(&reader, &key); i++) {
        size_t start;

        if (!(key.flags & BRANCH_KEY_EXPORT)) continue;
        start = begin_block(call->reply);
        branch->has_failed =
            !excerpt_write(call->store, &call->keys[i], &key.range,
                           branch->head.wall_ms, &call->reply->out);
        end_block(call->reply, start);
    }
}

static void
copy_keys(const struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    struct wire_reader reader = branch->head.keys;
    struct reply *reply = call->reply;
    size_t most = reply->out.used + TRIAL_REPLY_BYTES_MAX;
    struct branch_key key;

    for (uint32_t i = 0; !branch->has_failed && branch_read_key(&reader, &key);
         i++) {
        size_t first = reply->out.used, start;

        if (!(key.flags & BRANCH_KEY_COPY)) continue;
        reply_number(reply, 1, 1);
        start = begin_block(reply);
        if (first < most &&
            trial_write_copy(call->store, &call->keys[i], branch->head.wall_ms,
                             &reply->out)) {
            end_block(reply, start);
        } else {
            reply->out.used = first;
            reply_number(reply, 0, 1);
        }
    }
}

static void
stage(struct branch *branch)
{
    describe_keys(branch);
    mute_all(branch->call, true);
    swap_in(branch);
    run_commands(branch);
    export_keys(branch);
    copy_keys(branch);
    swap_out(branch);
    mute_all(branch->call, false);
}

/* Nothing is kept, because the commands run again when it finishes. */
static void
prepare(struct branch *branch)
{
    struct cmd_call *call = branch->call;
    struct saved_keys nothing = {0};

    if (!branch->wants_answers) return;
    call->stage = &nothing;
    mute_all(call, true);
    swap_in(branch);
    run_commands(branch);
    saved_keys_restore(branch->real, call->store);
    mute_all(call, false);
    call->stage = NULL;
}

static void
reply_moment(struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    struct stamp moment = backdate_moment(call->store, call->keys,
                                          call->key_count, call->wall_ms);

    reply_number(call->reply, moment.bits, 8);
    if (call->reply->is_broken)
        branch->has_failed = branch->is_too_large = true;
}

static void
commit(struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    uint32_t slot = call->keys[0].slot;
    size_t journal = journal_group_mark(call->store, slot);
    size_t outbox = outbox_mark(call->env);
    struct context_mark context = write_context_mark(call->store, slot);

    run_commands(branch);
    if (!branch->has_failed) return;
    saved_keys_restore(branch->real, call->store);
    journal_group_discard(call->store, slot, journal);
    write_context_discard(context);
    outbox_discard(call->env, outbox);
}

/* The commands run at the transaction's time, which does not suit their stamps.
 * A write that also goes to stand-ins is delivered only if its stamp is new. */
static void
stamp_and_commit(struct branch *branch)
{
    const struct cmd_call *call = branch->call;
    const struct write_context *context =
        write_context_mark(call->store, call->keys[0].slot).context;
    struct backdate backdate = {.store = call->store,
                                .keys = call->keys,
                                .count = call->key_count,
                                .moment = {branch->head.fence}};

    if (branch->head.phase == PHASE_FINISH &&
        !branch->head.limits.has_old_rules && context != NULL &&
        !context->is_provisional) {
        backdate_begin(&backdate);
    } else {
        for (uint32_t i = 0; i < call->key_count && branch->writes; i++)
            (void)store_mint(call->store, call->keys[i].slot, call->wall_ms);
    }
    commit(branch);
    backdate_end(&backdate);
}

/* ---- the rows ---- */

static const struct nest_ops BRANCH_OPS = {.claim = claim};

uint64_t
span_source_size(const struct cmd_call *call, struct bytes name, uint64_t count)
{
    struct branch_import import;
    struct wire_reader imports;

    if (call->nest == NULL || call->nest->ops != &BRANCH_OPS ||
        call->key_count > SPAN_FILTERED_KEYS_MAX)
        return count;
    imports = wire_reader(((const struct branch *)call->nest)->imports);
    while (branch_read_import(&imports, &import)) {
        if (bytes_equal(import.name, name))
            excerpt_read_count(import.excerpt, &count);
    }
    return count;
}

static void
run_checked(struct branch *branch)
{
    if (branch->call->stage != NULL) {
        stage(branch);
    } else if (branch->head.phase == PHASE_PREPARE) {
        prepare(branch);
        if (!branch->head.limits.has_old_rules) reply_moment(branch);
    } else {
        stamp_and_commit(branch);
    }
}

static void
run_branch(struct cmd_call *call)
{
    struct branch branch = {.nest.ops = &BRANCH_OPS, .call = call};
    size_t start = call->reply->out.used;
    enum branch_result result;

    if (!branch_read_head(call->args[1], &branch.head) ||
        call->key_count == 0 ||
        (call->spec->route == CMD_ROUTE_STAGE) != (call->stage != NULL) ||
        (!(call->spec->flags & CMD_WRITE) && call->args[2].size > 0)) {
        reply_error(call->reply, "ERR malformed request from another node");
        return;
    }
    branch.nest.limits = &branch.head.limits;
    branch.nest.is_decided =
        branch.head.phase == PHASE_FINISH ||
        (branch.head.phase == PHASE_NONE && call->stage == NULL &&
         (branch.head.flags & BRANCH_ONE_OF_MANY));
    if (!survey(&branch)) return;
    if (call->env->branch_undo == NULL)
        call->env->branch_undo = mem_must_zero(sizeof(*branch.real));
    branch.real = call->env->branch_undo;
    result =
        branch.head.phase == PHASE_FINISH ? BRANCH_OK : check_keys(&branch);
    reply_result(call->reply, result);
    if (result == BRANCH_OK) run_checked(&branch);
    if (branch.has_failed) {
        call->reply->out.used = start;
        call->reply->is_broken = false;
        reply_result(call->reply,
                     branch.is_too_large ? BRANCH_TOO_LARGE : BRANCH_NO_MEMORY);
    }
    key_set_deinit(&branch.own);
    saved_keys_clear(branch.real);
    saved_keys_deinit(&branch.imported);
    buf_deinit(&branch.missing);
    mem_free(branch.args);
}

/* A malformed request gets no keys. */
static bool
locate(struct cmd_call *call)
{
    struct branch_head head;
    struct branch_key key;

    if (!branch_read_head(call->args[1], &head)) return true;
    /* Its keys are locked, so no holder of their slots can be using them. */
    call->lease_owner =
        head.phase == PHASE_FINISH ? LEASE_OVERRIDE : head.transaction;
    while (branch_read_key(&head.keys, &key)) {
        struct store_key found = store_key(call->store, key.db, key.name);

        if (!key_locks_append(call, &call->env->keys, &found)) return false;
    }
    if (head.keys.is_bad) call->key_count = 0;
    return true;
}

/* A piece changes no key, so it waits for no lease or lock. */
static bool
locate_preload(struct cmd_call *call)
{
    bool is_located = locate(call);

    call->lease_owner = LEASE_OVERRIDE;
    return is_located;
}

static enum write_class
classify(const struct bytes *args, uint32_t count)
{
    (void)count;
    return args[1].size > 0 && !(args[1].data[0] & BRANCH_CONDITIONAL)
               ? WRITE_UPDATE
               : WRITE_CONDITIONAL;
}

enum {
    BRANCH_FLAGS = CMD_INTERNAL | CMD_MOVABLEKEYS | CMD_NOSCRIPT |
                   CMD_SKIP_MONITOR | CMD_SKIP_SLOWLOG
};

/* clang-format off */
const struct cmd_spec cmd_branch_table[] = {
    {.name = "kula.stage", .group = "transactions",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | BRANCH_FLAGS,
     .locate = locate, .classify = classify, .route = CMD_ROUTE_STAGE,
     .run = run_branch, .acl = "write slow", .since = "1.0.0",
     .complexity = "the sum of the commands in it",
     .summary = "Leases a transaction's slots, and tries out its commands.",
     .syntax = "head commands"},
    {.name = "kula.commit", .group = "transactions",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | BRANCH_FLAGS,
     .locate = locate, .classify = classify, .route = CMD_ROUTE_COMMIT,
     .run = run_branch, .acl = "write slow", .since = "1.0.0",
     .complexity = "the sum of the commands in it",
     .summary = "Applies a transaction's commands at one primary.",
     .syntax = "head commands"},
    {.name = "kula.confirm", .group = "transactions",
     .args_min = 3, .args_max = 3,
     .flags = CMD_READONLY | CMD_HEAD | BRANCH_FLAGS,
     .locate = locate, .route = CMD_ROUTE_COMMIT,
     .run = run_branch, .acl = "read slow", .since = "1.0.0",
     .complexity = "O(N) for N keys",
     .summary = "Checks that the keys which a transaction read are unchanged.",
     .syntax = "head commands"},
    {.name = "kula.preload", .group = "transactions",
     .args_min = 3, .args_max = 3,
     .flags = CMD_WRITE | CMD_HEAD | BRANCH_FLAGS,
     .locate = locate_preload, .classify = classify, .route = CMD_ROUTE_COMMIT,
     .run = large_copy_run_preload, .acl = "write slow", .since = "1.0.0",
     .complexity = "O(N) for a piece of N bytes",
     .summary = "Gives a key's owners a piece of its next value.",
     .syntax = "head piece"},
    {.name = NULL},
};
/* clang-format on */
