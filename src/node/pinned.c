#include "node/pinned.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "node/agreed.h"
#include "node/inside.h"
#include "node/ring_config.h"
#include "store/pinning.h"

#define NAME "pinned-databases"
#define FAILED                                                                 \
    "ERR CONFIG SET failed (possibly related to argument '" NAME "') - "

/* In a query's sum, above the count of answers. */
#define HAS_KEYS (UINT64_C(1) << 32)

/* A change that is under way. */
struct repinning {
    uint32_t dbs, members;
    char question[4];
};

static void
print_dbs(uint32_t dbs, struct buf *out)
{
    uint32_t db;

    for (db = 0; db < STORE_DBS; db++) {
        if (dbs >> db & 1)
            buf_must_printf(out, out->used > 0 ? " %u" : "%u", db);
    }
    if (dbs == 0) buf_must_printf(out, "none");
}

static bool
parse_dbs(struct bytes value, uint32_t *dbs, char why[SETTING_WHY_BYTES])
{
    struct settings *trial = settings_new();
    bool is_valid;

    settings_freeze(trial);
    is_valid =
        settings_set(trial, SETTING_PINNED_DATABASES, &value, 1, why) == ERR_OK;
    if (is_valid)
        *dbs = (uint32_t)settings_int(trial, SETTING_PINNED_DATABASES);
    settings_free(trial);
    return is_valid;
}

/* Return false, leaving *dbs alone, if the ring's text has no line. */
static bool
read_line(struct bytes text, uint32_t *dbs)
{
    struct pairs *pairs = mem_must_zero(sizeof(*pairs));
    char why[SETTING_WHY_BYTES];
    const struct pair *line;
    bool is_found;

    pairs_take(pairs, text);
    line = ring_config_find(pairs, NAME);
    is_found = line != NULL && parse_dbs(line->value, dbs, why);
    mem_free(pairs);
    return is_found;
}

static void
apply(struct node *node, uint32_t dbs, int64_t wall_ms)
{
    char why[SETTING_WHY_BYTES];
    struct buf text = {0};
    struct bytes value;

    store_pin(node->shared.store, dbs, wall_ms);
    if (settings_int(node->shared.settings, SETTING_PINNED_DATABASES) == dbs)
        return;
    print_dbs(dbs, &text);
    value = buf_bytes(&text);
    (void)!settings_set(node->shared.settings, SETTING_PINNED_DATABASES, &value,
                        1, why);
    log_line(LOG_LEVEL_NOTICE, "settings: " NAME " is %.*s now",
             (int)value.size, value.data);
    buf_deinit(&text);
}

/* Call between ring_enter and ring_leave. */
static bool
publish(struct worker *worker, uint32_t dbs)
{
    struct buf text = {0};
    bool is_taken;

    print_dbs(dbs, &text);
    is_taken = agreed_put(worker, BYTES_LIT(NAME), buf_bytes(&text));
    buf_deinit(&text);
    return is_taken;
}

/* ---- following the ring ---- */

void
pinned_start(struct node *node, int64_t wall_ms)
{
    const struct ring *ring = node->ring;
    uint32_t dbs =
        (uint32_t)settings_int(node->shared.settings, SETTING_PINNED_DATABASES);
    struct bytes text;

    if (ring != NULL && !ring->is_first_run) {
        if (!members_is_alone(ring->members)) dbs = 0;
        (void)members_settings(ring->members, &text);
        (void)read_line(text, &dbs);
    }
    apply(node, dbs, wall_ms);
}

void
pinned_after_load(struct node *node)
{
    struct store *store = node->shared.store;
    int64_t wall_ms = node->shared.facts.start_wall_ms;
    uint32_t flipped = 0;

    lock_take(&node->pinned.lock);
    if (node->ring == NULL || !atomic_load(&node->ring->is_active))
        flipped = store_misplaced_dbs(store, wall_ms);
    node->pinned.is_from_log = flipped != 0;
    if (flipped != 0) {
        log_line(LOG_LEVEL_WARNING, "The log has keys that " NAME
                                    " would place elsewhere; keeping "
                                    "their databases as they were");
    }
    apply(node, store_pinned_dbs(store) ^ flipped, wall_ms);
    lock_drop(&node->pinned.lock);
}

void
pinned_refresh(struct worker *worker)
{
    struct node *node = worker->node;
    uint32_t own, dbs = 0;
    bool has_line;

    lock_take(&node->pinned.lock);
    own = store_pinned_dbs(node->shared.store);
    ring_enter(worker, NULL);
    has_line = read_line(buf_bytes(&node->ring->agreed_text), &dbs);
    if (dbs != own && members_is_alone(node->ring->members) &&
        (!has_line || node->pinned.is_from_log)) {
        dbs = own;
        (void)publish(worker, own);
    }
    node->pinned.is_from_log = false;
    ring_leave(worker);
    apply(node, dbs, worker->env->wall_ms);
    lock_drop(&node->pinned.lock);
}

/* ---- changing it ---- */

static bool
has_keys(const struct store *store, uint32_t dbs)
{
    uint32_t db;

    for (db = 0; db < STORE_DBS; db++) {
        if ((dbs >> db & 1) && store_count(store, db) > 0) return true;
    }
    return false;
}

static bool
set_here(struct worker *worker, uint32_t dbs)
{
    struct node *node = worker->node;
    bool is_set = true;

    lock_take(&node->pinned.lock);
    if (node->ring != NULL) {
        ring_enter(worker, NULL);
        is_set = publish(worker, dbs);
        ring_leave(worker);
    }
    if (is_set) apply(node, dbs, worker->env->wall_ms);
    lock_drop(&node->pinned.lock);
    return is_set;
}

void
pinned_answer(struct worker *worker, enum peer_topic topic,
              struct bytes question, struct buf *out)
{
    const struct store *store = worker->node->shared.store;
    struct wire_reader reader = wire_reader(question);
    uint32_t dbs = wire_u32(&reader);

    if (!wire_is_done(&reader) || dbs >> STORE_DBS != 0) return;
    if (topic == TOPIC_PIN_CHECK) {
        wire_put_u8(out, has_keys(store, dbs ^ store_pinned_dbs(store)));
    } else if (set_here(worker, dbs)) {
        wire_put_u8(out, 0);
    }
}

uint64_t
pinned_take(struct bytes answer)
{
    if (answer.size != 1) return 0;
    return answer.data[0] != 0 ? HAS_KEYS + 1 : 1;
}

static struct repinning
change_of(struct bytes context)
{
    struct repinning change;

    memcpy(&change, context.data, sizeof(change));
    return change;
}

static void
finish_set(struct cmd_env *env, struct bytes context, uint64_t sum,
           struct reply *reply)
{
    (void)env;
    if (sum >= change_of(context).members) {
        reply_ok(reply);
    } else {
        reply_error(reply, "UNCERTAIN not every node has confirmed the change; "
                           "repeat it before you use the database");
    }
}

static void
refuse_change(struct cmd_env *env, struct bytes context, uint64_t sum,
              struct reply *reply)
{
    (void)env;
    (void)context;
    reply_error(reply, sum >= HAS_KEYS
                           ? FAILED "a database can be pinned or unpinned only "
                                    "while it is empty"
                           : FAILED "every node of the ring must be up");
}

static bool
after_check(struct bytes context, uint64_t sum, struct peer_query *next)
{
    if (sum >= HAS_KEYS || sum < change_of(context).members) return false;
    *next = (struct peer_query){
        .topic = TOPIC_PIN_SET,
        .question =
            bytes_of(context.data + offsetof(struct repinning, question), 4),
        .includes_self = true,
        .finish = finish_set,
        .context = context,
    };
    return true;
}

/* Return why the change cannot begin, or NULL. */
static const char *
refusal(const struct cmd_call *call)
{
    if (call->is_in_exec) return "it cannot be set in a transaction";
    if (atomic_load(&call->env->shared->is_loading))
        return "this node is still loading";
    return NULL;
}

static uint32_t
count_members(struct worker *worker)
{
    struct member_view view;
    uint32_t count = 0, i;

    ring_enter(worker, NULL);
    for (i = 0; members_at(worker->node->ring->members, i, &view); i++)
        count += view.health != MEMBER_REMOVED;
    ring_leave(worker);
    return count;
}

void
pinned_set(struct cmd_call *call, struct bytes value)
{
    struct worker *worker = inside_worker(call);
    const struct ring *ring = worker->node->ring;
    struct repinning change = {.members = 1};
    const char *error = refusal(call);
    char why[SETTING_WHY_BYTES];

    if (value.size == 0) value = BYTES_LIT("none");
    if (error == NULL && !parse_dbs(value, &change.dbs, why)) error = why;
    if (error != NULL) {
        reply_errorf(call->reply, FAILED "%s", error);
        return;
    }
    if (ring != NULL) change.members = count_members(worker);
    bytes_put_little(change.question, change.dbs, 4);
    queries_ask_peers(call, &(struct peer_query){
                                .topic = TOPIC_PIN_CHECK,
                                .question = bytes_of(change.question, 4),
                                .includes_self = true,
                                .finish = refuse_change,
                                .follow_up = after_check,
                                .context = bytes_of(&change, sizeof(change)),
                            });
}
