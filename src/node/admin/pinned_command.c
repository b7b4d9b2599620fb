/*
 * CONFIG SET pinned-databases asks every node twice: to check, and to change.
 */
#include "node/inside.h"

#define FAILED                                                                 \
    "ERR CONFIG SET failed (possibly related to argument 'pinned-databases') " \
    "- "

/* A change that is under way. */
struct repinning {
    uint32_t dbs, members;
    char question[4];
};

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
    reply_error(reply, sum >= PINNED_HAS_KEYS
                           ? FAILED "a database can be pinned or unpinned only "
                                    "while it is empty"
                           : FAILED "every node of the ring must be up");
}

static bool
after_check(struct bytes context, uint64_t sum, struct peer_query *next)
{
    if (sum >= PINNED_HAS_KEYS || sum < change_of(context).members)
        return false;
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
    if (error == NULL && !pinned_parse(value, &change.dbs, why)) error = why;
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
