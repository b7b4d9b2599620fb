/*
 * The oracles for collections. A write of unknown outcome may take effect at
 * any time after it was sent. Unless the run is safe, only the final reads and
 * the conditional writes must see all earlier writes. Moves and transfers are
 * conditional, so they run only with a quorum and are always atomic.
 */
#include "sim/types_history.h"

#include "base/memory.h"

#include <stdio.h>

#define NEVER INT64_MAX
#define ALWAYS (INT64_MIN / 2)

/* The operations of one key that were not refused. */
struct trial {
    const struct types_history *history;
    const struct types_rules *rules;
    const struct types_key *key;
    struct verdict *verdict;
    const struct types_op **ops; /* owned */
    uint32_t count;
};

static const char *const KINDS[] = {
    "put",  "remove", "read", "clear",     "expire",   "persist", "retype",
    "push", "move",   "take", "increment", "transfer", "claim",   "other"};

static void
blame(const struct trial *trial, const struct types_op *op, const char *what,
      uint32_t element, uint32_t value)
{
    verdict_add(trial->verdict, "%s: %s%s at %lld, node %u: e%u v%u %s",
                trial->key->names[0], op->is_final ? "final " : "",
                KINDS[op->kind], (long long)op->invoked_ms, op->node, element,
                value, what);
}

static const struct types_result *
results_of(const struct trial *trial, const struct types_op *op)
{
    return &trial->history->results[op->result_at];
}

static int64_t
plus(int64_t at_ms, int64_t ms)
{
    return at_ms == NEVER || ms == NEVER ? NEVER : at_ms + ms;
}

static void
raise_to(int64_t *at_ms, int64_t ms)
{
    if (ms > *at_ms) *at_ms = ms;
}

/* ---- deletions of the whole key ---- */

/* Return the latest time at which a write can have been sent and still be lost
 * to this operation. An expiry can meet the writes of another side any time. */
static int64_t
deletes_until_ms(const struct trial *trial, const struct types_op *op)
{
    const struct types_rules *rules = trial->rules;

    if (op->kind == OP_EXPIRE) {
        return rules->is_safe ? plus(plus(op->replied_ms, op->ttl_ms),
                                     rules->expiry_slack_ms)
                              : NEVER;
    }
    if (op->kind == OP_CLEAR || (op->kind == OP_RETYPE && !rules->is_safe))
        return plus(op->replied_ms, rules->slack_ms);
    return ALWAYS;
}

/* Return the time from which everything written before the operation is surely
 * gone. */
static int64_t
deletes_by_ms(const struct trial *trial, const struct types_op *op)
{
    int64_t by_ms = deletes_until_ms(trial, op);
    uint32_t i;

    if (op->kind == OP_CLEAR) return op->replied_ms;
    if (op->kind != OP_EXPIRE || !op->has_effect) return NEVER;
    for (i = 0; i < trial->count && trial->ops[i]->invoked_ms <= by_ms; i++) {
        const struct types_op *other = trial->ops[i];

        if (other != op && other->replied_ms >= op->invoked_ms &&
            (other->kind == OP_EXPIRE || other->kind == OP_PERSIST)) {
            return NEVER;
        }
    }
    return by_ms;
}

/* What the deletions mean for an observation of one side. */
struct deletions {
    int64_t may_until_ms;   /* a write sent up to then may be gone */
    int64_t must_before_ms; /* one that ended before then must be */
};

static struct deletions
deletions_for(const struct trial *trial, const struct types_op *seen)
{
    struct deletions deletions = {trial->rules->may_evict ? NEVER : ALWAYS,
                                  ALWAYS};
    uint32_t i;

    for (i = 0;
         i < trial->count && trial->ops[i]->invoked_ms <= seen->replied_ms;
         i++) {
        const struct types_op *op = trial->ops[i];

        if (op->kind < OP_CLEAR || op->kind > OP_RETYPE || op->count > 0 ||
            op->side != seen->side) {
            continue;
        }
        raise_to(&deletions.may_until_ms, deletes_until_ms(trial, op));
        if (deletes_by_ms(trial, op) < seen->invoked_ms)
            raise_to(&deletions.must_before_ms, op->invoked_ms);
    }
    /* a later write to a value that does not merge brings all of it back */
    if (!trial->rules->is_safe && trial->key->type > TYPE_ZSET)
        deletions.must_before_ms = ALWAYS;
    return deletions;
}

/* ---- maps ---- */

/* One element, as a read saw it. */
struct sight {
    uint32_t value;       /* 0: absent */
    int64_t latest_ms;    /* when its last acknowledged write was sent */
    int64_t explained_ms; /* the end of the last write that leaves `value` */
};

static void
note_write(const struct trial *trial, const struct types_op *read,
           const struct types_op *op, struct sight *sights)
{
    uint32_t end =
        (uint32_t)min_u64(op->first + op->count, read->first + read->count);
    uint32_t i = (uint32_t)max_u64(op->first, read->first);
    int64_t until_ms = op->kind == OP_EXPIRE
                           ? deletes_until_ms(trial, op)
                           : plus(op->replied_ms, trial->rules->slack_ms);
    /* a key that has expired at the primary may not have by another clock */
    bool is_binding =
        op->kind == OP_PUT ||
        (op->kind == OP_REMOVE && (op->has_effect || !trial->key->is_volatile));

    for (; i < end; i++) {
        uint32_t value = op->kind != OP_PUT ? 0
                         : trial->key->type == TYPE_SET
                             ? 1
                             : op->value + i - op->first;

        if (is_binding && op->replied_ms < read->invoked_ms)
            raise_to(&sights[i].latest_ms, op->invoked_ms);
        if (value == sights[i].value)
            raise_to(&sights[i].explained_ms, until_ms);
    }
}

static void
check_map_read(const struct trial *trial, const struct types_op *read)
{
    bool is_fresh = trial->rules->is_safe || read->is_final;
    struct deletions deletions = deletions_for(trial, read);
    struct sight sights[TYPES_ELEMENTS_MAX];
    uint32_t i;

    for (i = read->first; i < read->first + read->count; i++)
        sights[i] = (struct sight){0, ALWAYS, INT64_MIN};
    for (i = 0; i < read->result_count; i++) {
        const struct types_result *result = &results_of(trial, read)[i];

        if (result->element - read->first >= read->count ||
            sights[result->element].value != 0) {
            blame(trial, read, "is unknown or repeated", result->element, 0);
            return;
        }
        sights[result->element].value = result->value;
    }
    for (i = 0;
         i < trial->count && trial->ops[i]->invoked_ms <= read->replied_ms;
         i++) {
        if (trial->ops[i]->kind != OP_READ)
            note_write(trial, read, trial->ops[i], sights);
    }
    for (i = read->first; i < read->first + read->count; i++) {
        struct sight *sight = &sights[i];

        if (sight->value == 0)
            raise_to(&sight->explained_ms, deletions.may_until_ms);
        if (sight->explained_ms == INT64_MIN) {
            blame(trial, read, "was never written", i, sight->value);
        } else if (is_fresh && sight->explained_ms < sight->latest_ms) {
            blame(trial, read, sight->value == 0 ? "is lost" : "is outdated", i,
                  sight->value);
        } else if (is_fresh && sight->value != 0 &&
                   sight->explained_ms < deletions.must_before_ms) {
            blame(trial, read, "outlived its key", i, sight->value);
        }
    }
}

static void
check_map(const struct trial *trial)
{
    uint32_t i;

    for (i = 0; i < trial->count; i++) {
        if (trial->ops[i]->kind == OP_READ &&
            trial->ops[i]->outcome == OUTCOME_DONE) {
            check_map_read(trial, trial->ops[i]);
        }
    }
}

/* ---- queues ---- */

/* The acknowledged operations that put a token into each side and removed it.
 * A final read counts as its removal. A push may be of unknown outcome. */
struct token {
    const struct types_op *in[2], *out[2];
    const struct types_op *seen_by;
};

struct queue {
    const struct trial *trial;
    struct token *tokens; /* owned; by value */
    uint32_t *values;     /* owned; of the tokens of this key */
    uint32_t count;
    uint64_t unknown_takes, unknown_moves; /* in tokens */
};

static bool
is_ordered(const struct types_key *key)
{
    return key->type == TYPE_LIST || key->type == TYPE_STREAM ||
           key->type == TYPE_BYTES;
}

/* Return true if `a` surely ran before `b`. */
static bool
precedes(const struct types_op *a, const struct types_op *b)
{
    return a->outcome == OUTCOME_DONE &&
           (a->replied_ms < b->invoked_ms ||
            (a->connection == b->connection && a < b));
}

/* Return NULL, after complaining, if nobody can have pushed it. */
static struct token *
token_of(const struct queue *queue, const struct types_op *op, uint32_t value)
{
    struct token *token = &queue->tokens[value];

    if (value <= queue->trial->history->last_value && token->in[0] != NULL &&
        token->in[0]->invoked_ms <= op->replied_ms) {
        return token;
    }
    blame(queue->trial, op, "was never pushed", 0, value);
    return NULL;
}

static void
note_removal(struct queue *queue, const struct types_op *op)
{
    uint32_t i;

    for (i = 0; i < op->result_count; i++) {
        uint32_t value = results_of(queue->trial, op)[i].value;
        struct token *token = token_of(queue, op, value);

        if (token == NULL) continue;
        if (token->out[op->side] != NULL)
            blame(queue->trial, op, "was taken before", 0, value);
        token->out[op->side] = op;
        if (op->kind == OP_MOVE) token->in[1] = op;
    }
}

/* A stream keeps the entries that were delivered, so it ends with a take. */
static void
follow_tokens(struct queue *queue)
{
    const struct trial *trial = queue->trial;
    uint32_t i, k;

    for (i = 0; i < trial->count; i++) {
        const struct types_op *op = trial->ops[i];

        for (k = 0; op->kind == OP_PUSH && k < op->count; k++) {
            queue->tokens[op->value + k].in[0] = op;
            queue->values[queue->count++] = op->value + k;
        }
        if (op->outcome != OUTCOME_UNKNOWN) continue;
        if (op->kind == OP_TAKE) queue->unknown_takes += op->count;
        if (op->kind == OP_MOVE) queue->unknown_moves++;
    }
    for (i = 0; i < trial->count; i++) {
        const struct types_op *op = trial->ops[i];

        if (op->outcome != OUTCOME_DONE) continue;
        if (op->kind == OP_TAKE || op->kind == OP_MOVE ||
            (op->kind == OP_READ && op->is_final &&
             trial->key->type != TYPE_STREAM)) {
            note_removal(queue, op);
        }
    }
}

/* Every token is in one place, or went with a take of unknown outcome. */
static void
check_fates(const struct queue *queue)
{
    const struct trial *trial = queue->trial;
    const struct types_op end = {.replied_ms = NEVER};
    int64_t deleted_ms = deletions_for(trial, &end).may_until_ms;
    uint64_t lost = 0, moved = 0;
    uint32_t i;

    for (i = 0; i < queue->count; i++) {
        uint32_t value = queue->values[i];
        const struct token *token = &queue->tokens[value];
        bool is_taken = token->out[0] != NULL && token->in[1] == NULL;

        if (is_taken && token->out[1] != NULL) {
            blame(trial, token->out[1], "was in both keys", 0, value);
        } else if (token->out[1] != NULL && token->in[1] == NULL &&
                   ++moved > queue->unknown_moves) {
            blame(trial, token->out[1], "was never moved", 0, value);
        } else if (!is_taken && token->out[1] == NULL &&
                   token->in[0]->outcome == OUTCOME_DONE &&
                   token->in[0]->invoked_ms > deleted_ms &&
                   ++lost > queue->unknown_takes) {
            blame(trial, token->in[0], "is lost", 0, value);
        }
    }
}

/* Check the tokens that a read, take or move returned. */
static void
check_returned(const struct queue *queue, const struct types_op *op,
               bool is_fresh)
{
    const struct trial *trial = queue->trial;
    int64_t deleted_ms = deletions_for(trial, op).must_before_ms;
    const struct types_op *previous = NULL;
    uint32_t side = op->side, previous_value = 0, i;

    for (i = 0; i < op->result_count; i++) {
        uint32_t value = results_of(trial, op)[i].value;
        struct token *token = token_of(queue, op, value);
        const struct types_op *in;

        if (token == NULL) return;
        in = token->in[side];
        if (token->seen_by == op) blame(trial, op, "is repeated", 0, value);
        token->seen_by = op;
        if (is_fresh && trial->key->type != TYPE_STREAM &&
            token->out[side] != NULL && precedes(token->out[side], op))
            blame(trial, op, "is back", 0, value);
        if (in == NULL) continue;
        if (is_fresh &&
            plus(in->replied_ms, trial->rules->slack_ms) < deleted_ms)
            blame(trial, op, "outlived its key", 0, value);
        if (is_ordered(trial->key) && previous != NULL &&
            (in == previous ? value < previous_value : precedes(in, previous)))
            blame(trial, op, "is out of order", 0, value);
        previous = in;
        previous_value = value;
    }
}

/* Check the tokens that were there before and after, and were not returned. */
static void
check_passed_over(const struct queue *queue, const struct types_op *op)
{
    const struct trial *trial = queue->trial;
    bool is_complete = op->kind == OP_READ || op->result_count < op->count;
    int64_t deleted_ms = deletions_for(trial, op).may_until_ms;
    const struct types_op *last = NULL;
    uint32_t side = op->side, i;

    if (op->kind == OP_MOVE && trial->key->type == TYPE_SET) return;
    if (!is_complete) {
        uint32_t value = results_of(trial, op)[op->result_count - 1].value;

        if (!is_ordered(trial->key) || value > trial->history->last_value)
            return;
        last = queue->tokens[value].in[side];
        if (last == NULL) return;
    }
    for (i = 0; i < queue->count; i++) {
        const struct token *token = &queue->tokens[queue->values[i]];

        if (token->out[side] != NULL && precedes(op, token->out[side]) &&
            token->seen_by != op && token->in[side] != NULL &&
            token->in[side]->invoked_ms > deleted_ms &&
            precedes(token->in[side], is_complete ? op : last)) {
            blame(trial, op, "was passed over", 0, queue->values[i]);
            return;
        }
    }
}

static void
check_queue(const struct trial *trial)
{
    size_t room = trial->history->last_value + 1;
    struct queue queue = {.trial = trial,
                          .tokens = mem_must_zero(room * sizeof(struct token)),
                          .values = mem_must_zero(room * sizeof(uint32_t))};
    /* A mergeable deletion or push can be undone or arrive late. */
    bool is_one_history = trial->rules->is_safe ||
                          (is_ordered(trial->key) && !trial->key->is_volatile &&
                           !trial->history->has_flushes);
    uint32_t i;

    follow_tokens(&queue);
    check_fates(&queue);
    for (i = 0; i < trial->count; i++) {
        const struct types_op *op = trial->ops[i];
        bool is_fresh = trial->rules->is_safe || op->is_final ||
                        (op->kind != OP_READ && is_one_history);

        if (op->outcome != OUTCOME_DONE ||
            (op->kind != OP_READ && op->kind != OP_MOVE && op->kind != OP_TAKE))
            continue;
        check_returned(&queue, op, is_fresh);
        if (is_fresh) check_passed_over(&queue, op);
    }
    mem_free(queue.tokens);
    mem_free(queue.values);
}

/* ---- ledgers ---- */

static void
check_increment(const struct trial *trial, const struct types_op *op)
{
    const struct types_result *results = results_of(trial, op);
    uint32_t least = 1, most = 0, i;

    for (i = 0; i < trial->count; i++) {
        const struct types_op *other = trial->ops[i];

        if (other->kind != op->kind) continue;
        least += precedes(other, op);
        most += other->invoked_ms <= op->replied_ms;
        if (other < op && other->outcome == OUTCOME_DONE &&
            results_of(trial, other)->value == results->value)
            blame(trial, op, "was counted before", 0, results->value);
    }
    if (results->value < least || results->value > most)
        blame(trial, op, "is a wrong count", 0, results->value);
    if (op->kind == OP_TRANSFER && results[0].value != results[1].value)
        blame(trial, op, "is not the other key's count", 0, results->value);
}

/* One claim of a field wins, and its value stays. */
static void
check_claims(const struct trial *trial, const struct types_op *read)
{
    uint32_t values[TYPES_ELEMENTS_MAX] = {0}, i;

    for (i = 0; i < read->result_count; i++) {
        const struct types_result *result = &results_of(trial, read)[i];

        values[result->element % TYPES_ELEMENTS_MAX] = result->value;
    }
    for (i = 0; i < trial->count; i++) {
        const struct types_op *op = trial->ops[i];

        if (op->kind == OP_CLAIM && op->outcome == OUTCOME_DONE &&
            (values[op->first] == 0 ||
             op->has_effect != (values[op->first] == op->value))) {
            blame(trial, op, "disagrees with the final value", op->first,
                  op->value);
        }
    }
}

static void
check_ledger(const struct trial *trial)
{
    uint32_t i;

    for (i = 0; i < trial->count; i++) {
        const struct types_op *op = trial->ops[i];

        if (op->outcome != OUTCOME_DONE) continue;
        if (op->kind == OP_READ) check_claims(trial, op);
        if (op->kind == OP_INCREMENT || op->kind == OP_TRANSFER)
            check_increment(trial, op);
    }
}

void
check_types(const struct types_history *history,
            const struct types_rules *rules, struct verdict *verdict)
{
    struct trial trial = {history, rules, NULL, verdict, NULL, 0};
    uint32_t key, i;

    trial.ops = mem_must_zero((history->count + 1) * sizeof(*trial.ops));
    for (key = 0; key < history->key_count; key++) {
        trial.key = &history->keys[key];
        trial.count = 0;
        for (i = 0; i < history->count; i++) {
            if (history->ops[i].key == key &&
                history->ops[i].outcome != OUTCOME_REFUSED) {
                trial.ops[trial.count++] = &history->ops[i];
            }
        }
        switch (trial.key->role) {
        case TYPES_MAP: check_map(&trial); break;
        case TYPES_QUEUE: check_queue(&trial); break;
        case TYPES_LEDGER: check_ledger(&trial); break;
        }
    }
    mem_free(trial.ops);
}

void
check_types_print(const struct types_history *history, const char *name)
{
    static const char *const outcomes[] = {"unknown", "done", "refused"};
    uint32_t i, k;

    for (i = 0; i < history->count; i++) {
        const struct types_op *op = &history->ops[i];
        const struct types_key *key = &history->keys[op->key];

        if (strcmp(key->names[0], name) != 0) continue;
        printf("%8lld .. %lld ms  node %u, connection %u: %s %s (type %u) "
               "e%u+%u v%u ttl %lld: %s %d",
               (long long)op->invoked_ms,
               (long long)(op->replied_ms == NEVER ? -1 : op->replied_ms),
               op->node, op->connection, KINDS[op->kind], key->names[op->side],
               key->type, op->first, op->count, op->value,
               (long long)op->ttl_ms, outcomes[op->outcome], op->has_effect);
        for (k = 0; k < op->result_count && k < 10; k++) {
            printf(" e%u=v%u", history->results[op->result_at + k].element,
                   history->results[op->result_at + k].value);
        }
        printf("\n");
    }
}
