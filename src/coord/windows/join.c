#include "coord/windows/join.h"

#include "base/number.h"
#include "coord/one_set/waiting.h"
#include "coord/queue/batch.h"
#include "coord/queue/reply_space.h"
#include "coord/scatter/divide.h"
#include "coord/txn/cross_placement.h"
#include "coord/windows/piece.h"
#include "coord/windows/window.h"
#include "redis/command/scripting.h"

enum {
    /* A window takes no further command once it has this much. A piece runs
     * without a break, and checkpoints carry it. */
    PARTS_MAX = 2048,
    BYTES_MAX = 1 << 20,
    /* A larger command of one set gains little from saving round trips. One of
     * several sets becomes a transaction, which sends it in steps. */
    COMMAND_BYTES_MAX = 4 << 20,
    BLIND_BYTES_MAX = 64 * 1024, /* a larger value may find no memory */
    SEARCH_MAX = 16,
    /* One-way delays of a run of commands in one set, and of a window. */
    READ_DELAYS = 2,
    WRITE_DELAYS = 4,
    WINDOW_DELAYS = 10,
    LOOK_AHEAD = 256,
};

static inline bool
may_join(const struct coord *coord, const struct queue_item *item)
{
    return item->state == QUEUE_WAITING && !item->avoids_window &&
           item->key_count > 0 &&
           (item->spec->batching != CMD_BATCHING_NEVER ||
            (item->is_bundled && item->kind.set != 0)) &&
           item->data.used <= COMMAND_BYTES_MAX &&
           /* As in a batch, a logged read has only the quorum of a write. */
           (item->is_write || item->kind.quorum.r <= item->kind.quorum.w ||
            item->kind.quorum.r <= coord->view->write_quorum);
}

void
window_note_held_read(struct coord *coord, const struct store_key *key)
{
    enum { FAVOURED = 16 };

    if (ledger_may_hold(&coord->ordered.sets->ledgers, key->hash, false))
        coord->windows.favoured = FAVOURED;
}

bool
window_is_worthwhile(struct coord *coord, const struct queue_item *item)
{
    const struct queue_item *first = item;
    uint32_t delays = 0, run = 0, looked = 0;
    uint64_t set = item->kind.set;

    if (item->queue->has_hot_reads || item->is_bundled) return true;
    /* The writers have stopped, or a pause takes no new holds. */
    if (coord->ordered.sets->ledgers.holds == 0) coord->windows.favoured = 0;
    if (UNLIKELY(coord->windows.favoured > 0) && item->next != NULL &&
        item->next->next != NULL && item->kind.quorum.scope != SCOPE_LOCAL) {
        coord->windows.favoured--;
        return true;
    }
    if (item->serial > item->queue->last_write) return false;
    for (; item != NULL && looked++ < LOOK_AHEAD; item = item->next) {
        uint64_t own;

        if (item->state == QUEUE_ANSWERED || item->is_loose) continue;
        if (!may_join(coord, item)) break;
        own = item == first ? set : batch_set_of(coord, item);
        if (own == 0 && item->is_write) return true;
        if (own != set && (run == WRITE_DELAYS || item->is_write)) {
            delays += run;
            run = 0;
        }
        set = own;
        run =
            (uint32_t)max_u64(run, item->is_write ? WRITE_DELAYS : READ_DELAYS);
        if (delays + run >= WINDOW_DELAYS) return true;
    }
    return false;
}

/* ---- Choosing a window ---- */

static bool
is_full(const struct window *window)
{
    return window->bytes >= BYTES_MAX ||
           WINDOW_COUNT(window_part, window->parts) >= PARTS_MAX;
}

/* A pipeline whose prefixes have different quorums needs the strictest. */
static struct quorum
quorum_from(const struct coord *coord, const struct queue_item *item)
{
    struct quorum quorum = item->kind.quorum;
    bool may_differ =
        coord->env->shared->prefixes != NULL && item->queue->is_chain;

    for (uint32_t i = 0;
         may_differ && i < LOOK_AHEAD && (item = item->next) != NULL; i++) {
        if (may_join(coord, item) && item->kind.quorum.w > quorum.w)
            quorum.w = item->kind.quorum.w;
    }
    return (struct quorum){.w = quorum.w, .scope = quorum.scope};
}

/* NOLOOP needs to know the writer. */
static uint64_t
owner_for(const struct queue_item *item)
{
    const struct client *client = item->queue->client;

    return client != NULL && (client->flags & CLIENT_TRACKING) ? client->id : 0;
}

static struct window *
find_or_open(struct coord *coord, const struct queue_item *item)
{
    struct windows *windows = &coord->windows;
    struct quorum quorum = quorum_from(coord, item);
    struct dlist *link = windows->unsent.prev;
    uint64_t owner = owner_for(item);
    struct window *window;

    for (uint32_t i = 0; link != &windows->unsent && i < SEARCH_MAX;
         i++, link = link->prev) {
        window = CONTAINER_OF(link, struct window, in_unsent);
        if (window->quorum.w == quorum.w &&
            window->quorum.scope == quorum.scope && window->owner == owner &&
            !is_full(window))
            return window;
    }
    window = mem_must_zero(sizeof(*window));
    window->quorum = quorum;
    window->owner = owner;
    dlist_append(&windows->all, &window->in_all);
    dlist_append(&windows->unsent, &window->in_unsent);
    window_wake(coord, window);
    return window;
}

/* Return NULL if the item must wait until its queue's window is ordered. */
static inline struct window *
window_for(struct coord *coord, const struct queue_item *item)
{
    struct window *window = item->queue->window;

    if (item->queue->unordered == 0) return find_or_open(coord, item);
    return window->state == WINDOW_UNSENT &&
                   (!is_full(window) || item->is_bundled) &&
                   item->kind.quorum.w <= window->quorum.w &&
                   item->kind.quorum.scope == window->quorum.scope
               ? window
               : NULL;
}

/* ---- Adding parts ---- */

struct joining {
    struct coord *coord;
    struct window *window;
    const struct queue_item *item;
    struct window_member member;
};

static inline struct window_piece *
piece_for(struct window *window, uint64_t set, uint32_t slot)
{
    uint8_t *hint = &window->piece_hints[ring_set_index(set) %
                                         ARRAY_LEN(window->piece_hints)];
    uint32_t count, at = *hint;
    struct window_piece *pieces = window_pieces(window, &count);

    if (LIKELY(at < count && pieces[at].set == set)) return &pieces[at];
    for (at = 0; at < count && pieces[at].set != set;)
        at++;
    *hint = (uint8_t)at;
    if (at == count) {
        struct window_piece piece = {.set = set, .slot = slot};

        buf_must_reserve(&piece.commands, 1024);
        buf_must_add(&window->pieces, &piece, sizeof(piece));
    }
    return &window_pieces(window, &count)[at];
}

/* Return the buffer to which the part's arguments must be added. `spec` is NULL
 * for a watched key. */
static inline struct buf *
begin_part(struct joining *joining, const struct batch_kind *kind,
           uint32_t slot, const struct cmd_spec *spec, uint8_t flags,
           uint32_t arg_count)
{
    struct window *window = joining->window;
    struct window_piece *piece =
        piece_for(window, sets_id(joining->coord->ordered.sets, slot), slot);
    const struct window_part part = {
        WINDOW_COUNT(window_member, window->members),
        (uint32_t)(piece - WINDOW_ARRAY(window_piece, window->pieces)), 0};
    uint32_t number = WINDOW_COUNT(window_part, window->parts);

    buf_must_add(&window->parts, &part, sizeof(part));
    buf_must_add(&piece->parts, &number, sizeof(number));
    joining->member.part_count++;
    joining->member.is_blind &= (flags & PIECE_BLIND) != 0;
    piece->grows |= spec != NULL && piece_may_grow(spec);
    piece_begin_command(
        &piece->commands, kind, flags,
        spec != NULL && (spec->flags & CMD_NESTS) ? joining->item->user : NULL,
        arg_count);
    return &piece->commands;
}

static bool
is_duration(struct bytes text)
{
    int64_t value;

    return number_parse_int(text, &value) && value > 0 && value <= INT32_MAX;
}

/* Return true if the reply is OK whatever the keys hold. `args` is needed only
 * beyond three arguments. */
static bool
is_blind(const struct cmd_spec *spec, const struct bytes *args, uint32_t count)
{
    if (spec->classify == write_class_set)
        return count == 3 || (count == 5 &&
                              (bytes_is_nocase(args[3], "ex") ||
                               bytes_is_nocase(args[3], "px")) &&
                              is_duration(args[4]));
    if (spec->merge == CMD_MERGE_OK) return spec->route == CMD_ROUTE_SPLIT;
    return count == 4 &&
           (strcmp(spec->name, "setex") == 0 ||
            strcmp(spec->name, "psetex") == 0) &&
           is_duration(args[2]);
}

/* The common case needs no look at the arguments. */
static inline void
add_whole(struct joining *joining)
{
    const struct queue_item *item = joining->item;
    struct wire_reader in = wire_reader(buf_bytes(&item->data));
    bool may_be_blind = item->class == WRITE_OVERWRITE && item->is_write &&
                        item->arg_count <= 5 &&
                        item->data.used <= BLIND_BYTES_MAX;
    struct bytes args[5];

    for (uint32_t i = 0;
         may_be_blind && item->arg_count > 3 && i < item->arg_count; i++)
        args[i] = wire_bytes(&in);
    wire_put_raw(
        begin_part(joining, &item->kind, item->keys->slot, item->spec,
                   may_be_blind && is_blind(item->spec, args, item->arg_count)
                       ? PIECE_BLIND
                       : 0,
                   item->arg_count),
        buf_bytes(&item->data));
}

static uint64_t
set_of(void *self, uint32_t slot)
{
    return sets_id(((struct joining *)self)->coord->ordered.sets, slot);
}

static void
add_part(void *self, struct cmd_call *part, uint64_t set)
{
    struct joining *joining = self;
    const struct queue_item *item = joining->item;
    uint8_t flags = part->args != joining->coord->args ? PIECE_PART : 0;
    struct buf *out;

    (void)set;
    if (is_blind(part->spec, part->args, part->arg_count) &&
        op_args_bytes(part) <= BLIND_BYTES_MAX)
        flags |= PIECE_BLIND;
    out = begin_part(joining, &item->kind, part->key.slot, part->spec, flags,
                     part->arg_count);
    for (uint32_t i = 0; i < part->arg_count; i++)
        wire_put_bytes(out, part->args[i]);
}

static void
add_watch(void *self, const struct store_key *key, struct watch_token token)
{
    struct joining *joining = self;
    struct batch_kind kind = joining->item->kind;
    struct buf *out;

    kind.db = (uint8_t)key->db;
    out = begin_part(joining, &kind, key->slot, NULL, PIECE_WATCH | PIECE_PART,
                     2);
    wire_put_bytes(out, key->name);
    wire_put_u8(out, PIECE_TOKEN_BYTES);
    wire_put_u64(out, token.value);
    wire_put_u8(out, token.is_absent);
}

/* ---- Joining ---- */

bool
window_is_in_outage(const struct coord *coord, uint32_t slot)
{
    struct sets *sets = coord->ordered.sets;
    struct set_route route;
    bool lacks;

    waiting_lock(coord);
    lacks = !sets_route(sets, sets_id(sets, slot), &route) ||
            route.is_without_quorum;
    sets_leave(sets);
    return lacks;
}

static inline bool
has_quorums(const struct coord *coord, const struct queue_item *item)
{
    for (uint32_t i = 0; i < item->key_count; i++) {
        if (window_lacks_quorum(coord, item->keys[i].slot)) return false;
    }
    return true;
}

/* A piece may run on a node that has never seen the script, so it brings the
 * source. That is then in coord->windows.early. */
static bool
include_script(struct coord *coord, const struct queue_item *item,
               struct cmd_call *call)
{
    struct buf *source = &coord->windows.early;

    source->used = 0;
    if ((item->kind.flags & CLIENT_MONITORED) || call->key_args[0] == 0 ||
        !coord->env->shared->scripting->add_plain_source(coord->env, call->spec,
                                                         call->args[1], source))
        return false;
    coord->args[0] = call->spec->flags & CMD_WRITE ? BYTES_LIT("eval")
                                                   : BYTES_LIT("eval_ro");
    coord->args[1] = buf_bytes(source);
    return true;
}

static NOINLINE bool
prepare_call(struct coord *coord, const struct queue_item *item,
             struct cmd_call *call)
{
    return divide_locate(coord, item, call) &&
           divide_is_possible(coord, call, item->user) &&
           (!(call->spec->flags & CMD_NESTS) ||
            include_script(coord, item, call));
}

static NOINLINE void
add_divided(struct joining *joining, const struct cmd_call *call)
{
    struct buf *plans = &joining->window->plans;

    joining->member.plan_at = (uint32_t)plans->used;
    divide(call, &(struct divider){set_of, add_part, add_watch, joining},
           plans);
    joining->member.plan_size = (uint32_t)plans->used - joining->member.plan_at;
    if (call->spec->run == packed_run && joining->item->is_write &&
        joining->item->kind.set == 0 && !joining->item->was_returned)
        cross_placement_learn_exec(joining->coord, call);
}

bool
window_join(struct coord *coord, struct queue_item *item)
{
    struct client_queue *queue = item->queue;
    bool is_whole = item->spec->key_shape == CMD_KEYS_ONE || item->is_bundled;
    struct joining joining = {.coord = coord, .item = item};
    struct window *window;
    struct cmd_call call;

    if (!may_join(coord, item) ||
        (queue->unordered > 0 && queue->window->state != WINDOW_UNSENT) ||
        batch_needs_own_op(coord, item) || !has_quorums(coord, item))
        return false;
    if (!is_whole && !prepare_call(coord, item, &call)) {
        item->avoids_window = true;
        return false;
    }
    if ((joining.window = window = window_for(coord, item)) == NULL)
        return false;
    joining.member = (struct window_member){
        .item = item,
        .first_part = WINDOW_COUNT(window_part, window->parts),
        .is_blind = true};
    if (LIKELY(is_whole)) {
        add_whole(&joining);
    } else {
        add_divided(&joining, &call);
    }
    joining.member.unanswered = joining.member.part_count;
    buf_must_add(&window->members, &joining.member, sizeof(joining.member));
    window->bytes +=
        item->data.used + (item->is_write ? 0 : queue_item_expected(item));
    if (reply_space_expects_much(item) && !coord->env->limits.is_tight)
        window->expects_much = true;
    if (item->kind.quorum.mode > window->quorum.mode)
        window->quorum.mode = item->kind.quorum.mode;
    if (UNLIKELY(is_full(window))) {
        dlist_remove(&window->in_unsent);
        window_wake(coord, window);
    }
    item->state = QUEUE_SENT;
    item->is_windowed = true;
    item->turn = coord->items.turn;
    if (queue->is_chain) {
        queue->window = window;
        queue->unordered++;
    }
    return true;
}
