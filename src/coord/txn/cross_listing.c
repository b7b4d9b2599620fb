#include "coord/txn/cross_listing.h"

#include "base/glob.h"
#include "coord/frames.h"
#include "coord/scatter/scan_window.h"
#include "coord/txn/cross_request.h"
#include "coord/txn/cross_scan.h"
#include "coord/txn/cross_stage.h"
#include "redis/command/data/scan.h"
#include "storage/store/moving.h"

enum { RANDOM_TRIES = 4 };

/* The keys that a reply covers. */
struct scope {
    struct scan_options options;
    uint32_t db;
    uint64_t from, until; /* positions of SCAN */
};

/* A key in the scope that the transaction has written. */
struct own_key {
    uint32_t key;
    bool is_listed; /* it exists now, and has the type that is asked for */
};

#define own_keys(buf) CROSS_ITEMS(own_key, *(buf))
#define own_count(buf) CROSS_COUNT(own_key, *(buf))

/* ---- What has been committed ---- */

static void
ask_primaries(struct cross *cross, const struct cmd_call *call,
              struct reply *reply)
{
    struct quorum own = cross->op->own;

    reply->out.used = 0;
    if (cross_scan_page(cross, call, reply)) return;
    if (cross->lock.id != 0) {
        cross->op->own.w = REQUEST_W_OF_HOLDER;
        cross->op->own.mode = MODE_STRICT;
    }
    cross->is_walking = true;
    if (!cross_scan_read(cross, call) || !cross_scan_page(cross, call, reply)) {
        struct bytes answer = request_run_call(cross, call);

        if (!request_lacked_quorum(cross, answer)) reply_raw(reply, answer);
    }
    cross->is_walking = false;
    cross->op->own = own;
}

/* ---- The transaction's writes ---- */

static bool
is_in_scope(const struct scope *scope, const struct store_key *key)
{
    uint64_t position = scan_window_position(key);

    return key->db == scope->db && position >= scope->from &&
           position < scope->until &&
           (!scope->options.has_slot ||
            slot_of(key->name) == scope->options.slot) &&
           scan_matches(&scope->options, key->name);
}

static void
find_own_keys(struct cross *cross, const struct scope *scope, struct buf *own)
{
    uint32_t mark = ++cross->mark;

    for (uint32_t i = 0; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];

        for (uint32_t k = 0; step->is_write && k < step->keys; k++) {
            const struct own_key one = {.key = cross_keys_of(cross, step)[k]};

            if (cross_keys(cross)[one.key].mark != mark &&
                is_in_scope(scope, &cross->key_set.keys[one.key]))
                (void)cross_append(cross, own, &one, sizeof(one));
            cross_keys(cross)[one.key].mark = mark;
        }
    }
}

static void
add_type_step(struct cross *cross, uint32_t key)
{
    struct bytes name = cross->key_set.keys[key].name;
    struct cross_step step = {
        .site = cross_keys(cross)[key].site,
        .first_key = (uint32_t)(cross->step_keys.used / sizeof(key)),
        .keys = 1,
        .arg_count = 2,
        .args.at = cross->log.used,
        .db = (uint8_t)cross->key_set.keys[key].db,
        .proto = 2};

    if (!cross_reserve(cross, &cross->log, name.size)) return;
    wire_put_bytes(&cross->log, BYTES_LIT("type"));
    wire_put_bytes(&cross->log, name);
    step.args.size = cross->log.used - step.args.at;
    if (cross_append(cross, &cross->step_keys, &key, sizeof(key)))
        (void)cross_append(cross, &cross->steps, &step, sizeof(step));
}

/* `answer` is that of TYPE. */
static bool
is_listed(const struct scope *scope, struct bytes answer)
{
    struct bytes type = scope->options.type;

    /* A type's name has no wildcard, so this only ignores case. */
    return answer.size > 3 && !bytes_equal(answer, BYTES_LIT("+none\r\n")) &&
           (!scope->options.has_type ||
            glob_match(bytes_of(answer.data + 1, answer.size - 3), type, true));
}

/* List the written keys in the scope, and ask their branches what they are. */
static void
read_own_keys(struct cross *cross, const struct scope *scope, struct buf *own)
{
    uint32_t first = cross_step_count(cross);

    find_own_keys(cross, scope, own);
    if (own->used == 0) return;
    for (uint32_t i = 0; i < own_count(own); i++)
        add_type_step(cross, own_keys(own)[i].key);
    if (cross_is_running(cross)) cross_stage(cross, NULL, 0);
    for (uint32_t i = 0; i < own_count(own) && cross_is_running(cross); i++)
        own_keys(own)[i].is_listed =
            is_listed(scope, extent_bytes(&cross->answers,
                                          cross_steps(cross)[first + i].reply));
    cross->mark++;
    for (uint32_t i = 0; i < own_count(own); i++)
        cross_keys(cross)[own_keys(own)[i].key].mark = cross->mark;
}

/* Return true if the last read_own_keys() has found this key. */
static bool
is_own(const struct cross *cross, const struct scope *scope, struct bytes name)
{
    struct store_key key = store_key(cross->coord->store, scope->db, name);
    uint32_t at = key_set_find(&cross->key_set, &key);

    return at != KEY_SET_NONE && cross_keys(cross)[at].mark == cross->mark;
}

/* ---- Both together ---- */

static struct bytes
read_bulk(struct wire_reader *in)
{
    struct bytes text = wire_take(in, (size_t)request_read_length(in));

    (void)wire_take(in, 2);
    return text;
}

/* Write the names of an array, as the transaction's writes have left them.
 * Return their number. */
static int64_t
merge_names(const struct cross *cross, const struct scope *scope,
            const struct buf *own, struct wire_reader in, struct reply *out)
{
    int64_t count = 0;

    for (int64_t left = request_read_length(&in); left > 0 && !in.is_bad;
         left--) {
        struct bytes name = read_bulk(&in);

        if (own->used > 0 && is_own(cross, scope, name)) continue;
        reply_bulk(out, name);
        count++;
    }
    for (uint32_t i = 0; i < own_count(own); i++) {
        if (!own_keys(own)[i].is_listed) continue;
        reply_bulk(out, cross->key_set.keys[own_keys(own)[i].key].name);
        count++;
    }
    return count;
}

/* What a listing has to work with. */
struct listing {
    struct cross *cross;
    struct cmd_call *call;
    struct scope scope;
    struct buf own;         /* struct own_key */
    struct reply committed; /* the primaries' reply */
    struct reply *out;
};

/* Return false, and pass it on, if the reply does not begin with `type`. */
static bool
ask_for(struct listing *listing, const struct cmd_call *call, char type)
{
    const struct buf *answer = &listing->committed.out;

    ask_primaries(listing->cross, call, &listing->committed);
    if (listing->committed.is_broken) cross_no_memory(listing->cross);
    if (!cross_is_running(listing->cross)) return false;
    if (answer->used > 0 && answer->data[0] == type) return true;
    reply_raw(listing->out, buf_bytes(answer));
    return false;
}

static struct wire_reader
answer_of(const struct listing *listing)
{
    return wire_reader(buf_bytes(&listing->committed.out));
}

static void
run_keys(struct listing *listing)
{
    size_t place = reply_defer(listing->out);

    listing->scope.options.has_pattern = true;
    listing->scope.options.pattern = listing->call->args[1];
    if (!ask_for(listing, listing->call, '*')) return;
    read_own_keys(listing->cross, &listing->scope, &listing->own);
    reply_set_array(listing->out, place,
                    merge_names(listing->cross, &listing->scope, &listing->own,
                                answer_of(listing), listing->out));
}

static void
run_scan(struct listing *listing)
{
    const struct store *store = listing->cross->coord->store;
    struct scope *scope = &listing->scope;
    struct cmd_call call = *listing->call;
    size_t place = reply_defer(listing->out);
    struct wire_reader in;
    uint64_t cursor, next = 0;

    call.reply = listing->out;
    if (!scan_parse_cursor(&call, 1, &cursor) ||
        !scan_parse_options(&call, 2, &scope->options) ||
        !ask_for(listing, listing->call, '*'))
        return;
    in = answer_of(listing);
    (void)request_read_length(&in);
    (void)scan_read_cursor(read_bulk(&in), &next);
    scope->from = store_scan_position(store, cursor);
    if (store_scan_position(store, next) != 0)
        scope->until = store_scan_position(store, next);
    read_own_keys(listing->cross, scope, &listing->own);
    scan_finish_reply(
        listing->out, place, next,
        merge_names(listing->cross, scope, &listing->own, in, listing->out));
}

/* Staging may free an expired key, so it comes before the count. */
static void
run_dbsize(struct listing *listing)
{
    const struct cross *cross = listing->cross;
    struct wire_reader in;
    int64_t count;

    read_own_keys(listing->cross, &listing->scope, &listing->own);
    if (!ask_for(listing, listing->call, ':')) return;
    in = answer_of(listing);
    count = request_read_length(&in);
    for (uint32_t i = 0; i < own_count(&listing->own); i++) {
        const struct own_key *own = &own_keys(&listing->own)[i];
        const struct cross_key *key = &cross_keys(cross)[own->key];

        count += own->is_listed - (key->version != 0 || key->bytes != 0);
    }
    reply_int(listing->out, count);
}

/* Reply with the first of all names, after random ones were all deleted. */
static void
pick_any(struct listing *listing)
{
    const struct bytes args[] = {BYTES_LIT("keys"), BYTES_LIT("*")};
    struct cmd_call keys = *listing->call;
    struct wire_reader in;

    keys.spec = cmd_find(args, ARRAY_LEN(args));
    keys.args = args;
    keys.arg_count = ARRAY_LEN(args);
    if (!ask_for(listing, &keys, '*')) return;
    in = answer_of(listing);
    for (int64_t left = request_read_length(&in); left > 0; left--) {
        struct bytes name = read_bulk(&in);

        if (is_own(listing->cross, &listing->scope, name)) continue;
        reply_bulk(listing->out, name);
        return;
    }
    reply_null(listing->out);
}

static void
run_randomkey(struct listing *listing)
{
    struct cross *cross = listing->cross;
    const struct buf *own = &listing->own;

    read_own_keys(cross, &listing->scope, &listing->own);
    for (uint32_t tries = 0; tries < RANDOM_TRIES; tries++) {
        struct wire_reader in;
        struct bytes name;

        ask_primaries(cross, listing->call, &listing->committed);
        in = answer_of(listing);
        name = read_bulk(&in);
        if (own->used == 0 || !cross_is_running(cross) ||
            (!in.is_bad && !is_own(cross, &listing->scope, name))) {
            reply_raw(listing->out, buf_bytes(&listing->committed.out));
            return;
        }
        for (uint32_t i = 0; i < own_count(own); i++) {
            if (!own_keys(own)[i].is_listed) continue;
            reply_bulk(listing->out,
                       cross->key_set.keys[own_keys(own)[i].key].name);
            return;
        }
    }
    pick_any(listing);
}

void
cross_listing_run(struct cross *cross, struct cmd_call *call,
                  struct reply *reply)
{
    struct listing listing = {
        .cross = cross,
        .call = call,
        .scope = {.db = call->client->db, .until = SCAN_WINDOW_END},
        .out = reply};

    reply_init(&listing.committed);
    if (!cross_has_writes(cross)) {
        ask_primaries(cross, call, reply);
    } else if (call->spec->route == CMD_ROUTE_SCAN) {
        run_scan(&listing);
    } else if (call->spec->merge == CMD_MERGE_CONCAT) {
        run_keys(&listing);
    } else if (call->spec->merge == CMD_MERGE_SUM) {
        run_dbsize(&listing);
    } else {
        run_randomkey(&listing);
    }
    reply_deinit(&listing.committed);
    buf_deinit(&listing.own);
}
