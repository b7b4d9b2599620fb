/*
 * Derive the order that a history demands. Every edge is necessary, so a cycle
 * is a fault, and there is no search among alternatives.
 *
 * SET, MSET and DEL do not show what they replace. So a text key's history
 * falls into stretches: a value with its appends and readers, or one sight of
 * the missing key. Stretches cannot overlap. Once the beginning of one precedes
 * any part of another, all of it precedes the other. That is repeated until the
 * graph stops growing.
 */
#include "base/memory.h"
#include "sim/swarms/exact_graph.h"

#include <stdlib.h>

/* One command's use of one key. A counted key has one stretch. */
struct use {
    uint32_t stretch;
    uint32_t rank; /* in the stretch; only readers share one */
    uint32_t command;
};

struct uses {
    struct use *each;
    uint32_t count;
};

struct check {
    struct exact_history *history;
    struct exact_graph graph;
    struct buf uses[EXACT_KEYS];
};

static bool
has_failed(const struct check *check)
{
    return check->history->world->failure[0] != '\0';
}

static struct uses
uses_of(const struct check *check, uint32_t key)
{
    return (struct uses){
        (struct use *)(void *)check->uses[key].data,
        (uint32_t)(check->uses[key].used / sizeof(struct use))};
}

/* ---- Real time and connections ---- */

/* A connection that ends leaves a prefix of its unanswered commands. */
static void
find_effects(struct exact_history *history)
{
    uint32_t proven[EXACT_CLIENTS] = {0}; /* a connection of each client */

    for (uint32_t i = history->count - 1; i > 0; i--) {
        struct exact_command *command = exact_command(history, i);

        if (command->outcome == EXACT_REFUSED && command->has_effect) {
            exact_history_print(history, i);
            ordered_fail(history->world, "#%u was refused, but has run", i);
        }
        if (command->outcome != EXACT_UNANSWERED) continue;
        if (command->has_effect) proven[command->client] = command->connection;
        command->has_effect |= proven[command->client] == command->connection &&
                               !command->is_conditional;
    }
}

/* Return the client's last command that was answered before the event. */
static uint32_t
last_answered(const struct exact_history *history, const uint32_t *earlier,
              uint32_t number, uint64_t event)
{
    while (exact_command(history, number)->answered > event)
        number = earlier[number];
    return number;
}

static void
add_order_of_sending(struct check *check)
{
    const struct exact_history *history = check->history;
    uint32_t *earlier = mem_must(history->count * sizeof(*earlier));
    uint32_t done[EXACT_CLIENTS] = {0}, effective[EXACT_CLIENTS] = {0};

    for (uint32_t i = 1; i < history->count; i++) {
        const struct exact_command *command = exact_command(history, i);
        uint32_t client = command->client;

        if (command->is_ignored || command->outcome == EXACT_REFUSED) continue;
        if (exact_command(history, effective[client])->connection ==
            command->connection)
            exact_graph_add(&check->graph,
                            (struct exact_edge){.from = effective[client],
                                                .to = i,
                                                .reason = BY_CONNECTION});
        for (uint32_t k = 0; k < EXACT_CLIENTS; k++) {
            uint32_t from =
                last_answered(history, earlier, done[k], command->sent);

            exact_graph_add(&check->graph,
                            (struct exact_edge){.from = from, .to = i});
        }
        if (command->has_effect && command->outcome != EXACT_UNCERTAIN)
            effective[client] = i;
        if (command->outcome != EXACT_DONE) continue;
        earlier[i] = done[client];
        done[client] = i;
    }
    mem_free(earlier);
}

/* ---- The order within stretches ---- */

static void
add_use(struct check *check, uint32_t key, struct use use)
{
    buf_must_add(&check->uses[key], &use, sizeof(use));
}

/* A value's stretch is twice its first writer. Odd ones are of missing keys. */
static struct use
use_of_write(const struct check *check, uint32_t key, uint32_t number)
{
    struct use use = {.command = number};

    while (number != 0) {
        use.stretch = 2 * number;
        use.rank += 2;
        number =
            exact_access(exact_command(check->history, number), key)->previous;
    }
    return use;
}

static void
add_uses(struct check *check, uint32_t number,
         const struct exact_access *access)
{
    uint32_t key = access->key;

    if (key >= EXACT_NUMBERS) {
        if (access->sight == SAW_VALUE)
            add_use(check, key,
                    (struct use){.rank = 2 * access->value + 1 +
                                         (access->write == WRITE_ADD),
                                 .command = number});
        return;
    }
    if (access->sight == SAW_ABSENT || access->write == WRITE_DEL)
        add_use(check, key, (struct use){2 * number + 1, 0, number});
    if (access->write == WRITE_SET || access->write == WRITE_APPEND)
        add_use(check, key, use_of_write(check, key, number));
    if (access->sight == SAW_VALUE) {
        struct use read = use_of_write(check, key, access->value);

        add_use(check, key, (struct use){read.stretch, read.rank + 1, number});
    }
}

static int
compare_uses(const void *left, const void *right)
{
    const struct use *a = left, *b = right;

    if (a->stretch != b->stretch) return a->stretch < b->stretch ? -1 : 1;
    if (a->rank != b->rank) return a->rank < b->rank ? -1 : 1;
    return (a->command > b->command) - (a->command < b->command);
}

static void
add_order_of_ranks(struct check *check, uint32_t key)
{
    struct uses uses = uses_of(check, key);
    uint32_t lower = 0, own = 0; /* where the last two ranks begin */

    if (uses.count > 0)
        qsort(uses.each, uses.count, sizeof(*uses.each), compare_uses);
    for (uint32_t i = 1; i < uses.count; i++) {
        const struct use *use = &uses.each[i];

        if (use->stretch != use[-1].stretch) {
            lower = own = i;
        } else if (use->rank != use[-1].rank) {
            lower = own;
            own = i;
        }
        for (uint32_t k = lower; k < own; k++)
            exact_graph_add(&check->graph,
                            (struct exact_edge){.from = uses.each[k].command,
                                                .to = use->command,
                                                .reason = uses.each[k].rank % 2
                                                              ? BY_MISS
                                                              : BY_VALUE,
                                                .key = key});
    }
}

/* Each step of a counted key belongs to one command. */
static void
check_count(struct check *check, uint32_t key)
{
    struct uses uses = uses_of(check, key);
    uint32_t least = 0, most = 0, last = 0;

    for (uint32_t i = 0; i < uses.count; i++) {
        const struct use *use = &uses.each[i];

        if (i > 0 && use->rank % 2 == 0 && use->rank == use[-1].rank &&
            !has_failed(check)) {
            exact_history_print(check->history, use[-1].command);
            exact_history_print(check->history, use->command);
            ordered_fail(check->history->world, "key %u repeats a count", key);
        }
        last = use->rank / 2;
    }
    for (uint32_t i = 1; i < check->history->count; i++) {
        struct exact_command *command = exact_command(check->history, i);
        const struct exact_access *access = exact_access(command, key);

        if (access == NULL || access->write != WRITE_ADD) continue;
        least += command->has_effect;
        most += command->outcome != EXACT_REFUSED;
    }
    if (last < least || last > most)
        ordered_fail(check->history->world,
                     "key %u counts to %u after %u to %u writes", key, last,
                     least, most);
}

/* ---- The order among stretches ---- */

static uint32_t
stretch_end(struct uses uses, uint32_t begin)
{
    uint32_t end = begin + 1;

    while (end < uses.count &&
           uses.each[end].stretch == uses.each[begin].stretch)
        end++;
    return end;
}

static void
separate_stretches(struct check *check, uint32_t key)
{
    struct uses uses = uses_of(check, key);

    for (uint32_t begin = 0, end; begin < uses.count; begin = end) {
        struct exact_edge edge = {.reason = BY_OVERWRITE,
                                  .key = key,
                                  .first = uses.each[begin].command};
        bool is_ordered = false;

        end = stretch_end(uses, begin);
        for (uint32_t i = 0; i < uses.count; i++) {
            if (i == 0 || uses.each[i].stretch != uses.each[i - 1].stretch) {
                edge.to = uses.each[i].command;
                is_ordered = i == begin;
            }
            edge.second = uses.each[i].command;
            if (is_ordered ||
                !exact_precedes(&check->graph, edge.first, edge.second))
                continue;
            is_ordered = true;
            for (uint32_t k = begin; k < end; k++) {
                edge.from = uses.each[k].command;
                exact_graph_add(&check->graph, edge);
            }
        }
    }
}

/* ---- Sights that name no writer ---- */

static bool
writes_state(const struct exact_access *access, bool is_present)
{
    return access->write != WRITE_NONE &&
           (access->write != WRITE_DEL) == is_present;
}

static bool
proves_state(const struct exact_access *access, bool is_present)
{
    return writes_state(access, is_present) ||
           (access->sight != SAW_NOTHING &&
            (access->sight != SAW_ABSENT) == is_present);
}

/* Somebody must have created or deleted the key, with no sign of the opposite
 * in between. `users` has all commands that may have used the key. */
static void
explain_sight(struct check *check, struct uses users, uint32_t key,
              uint32_t reader, uint64_t *hidden)
{
    struct exact_graph *graph = &check->graph;
    const struct exact_history *history = check->history;
    bool is_present =
        exact_access(exact_command(history, reader), key)->sight == SAW_PRESENT;
    uint32_t candidates, writer = 0, contrary = 0;

    memset(hidden, 0, graph->words * sizeof(*hidden));
    for (uint32_t i = users.count; i-- > 0;) {
        uint32_t number = users.each[i].command;

        if (!exact_precedes(graph, number, reader) ||
            exact_row_has(hidden, number) ||
            !proves_state(exact_access(exact_command(history, number), key),
                          !is_present))
            continue;
        if (contrary == 0) contrary = number;
        for (uint32_t k = 0; k < graph->words; k++)
            hidden[k] |= exact_ancestors(graph, number)[k];
    }
    candidates = !is_present && contrary == 0; /* the start */
    for (uint32_t i = 0; i < users.count && candidates < 2; i++) {
        uint32_t number = users.each[i].command;

        if (number == reader || exact_row_has(hidden, number) ||
            exact_precedes(graph, reader, number) ||
            !writes_state(exact_access(exact_command(history, number), key),
                          is_present))
            continue;
        candidates++;
        writer = number;
    }
    if (candidates == 0) {
        exact_history_print(history, contrary);
        exact_history_print(history, reader);
        ordered_fail(history->world, "nobody has %s key %u between #%u and #%u",
                     is_present ? "created" : "deleted", key, contrary, reader);
    } else if (candidates == 1 && exact_command(history, writer)->has_effect) {
        exact_graph_add(graph, (struct exact_edge){.from = writer,
                                                   .to = reader,
                                                   .reason = BY_VALUE,
                                                   .key = key});
    }
}

static void
explain_sights(struct check *check, uint32_t key)
{
    const struct exact_history *history = check->history;
    struct uses users = {.each = mem_must(history->count * sizeof(struct use))};
    uint64_t *hidden = mem_must(check->graph.words * sizeof(*hidden));

    for (uint32_t i = 1; i < history->count; i++) {
        struct exact_command *command = exact_command(history, i);

        if (!command->is_ignored && command->outcome != EXACT_REFUSED &&
            exact_access(command, key) != NULL)
            users.each[users.count++] = (struct use){.command = i};
    }
    for (uint32_t i = 0; i < users.count && !has_failed(check); i++) {
        uint32_t number = users.each[i].command;
        enum exact_sight sight =
            exact_access(exact_command(history, number), key)->sight;

        if (sight == SAW_ABSENT || sight == SAW_PRESENT)
            explain_sight(check, users, key, number, hidden);
    }
    mem_free(hidden);
    mem_free(users.each);
}

void
exact_history_check(struct exact_history *history)
{
    struct check check = {.history = history};

    find_effects(history);
    exact_graph_init(&check.graph, history);
    add_order_of_sending(&check);
    for (uint32_t i = 1; i < history->count; i++) {
        const struct exact_command *command = exact_command(history, i);

        if (!command->has_effect || command->is_ignored) continue;
        for (uint32_t k = 0; k < command->access_count; k++)
            add_uses(&check, i, &command->accesses[k]);
    }
    for (uint32_t key = 0; key < EXACT_KEYS; key++) {
        add_order_of_ranks(&check, key);
        if (key >= EXACT_NUMBERS) check_count(&check, key);
    }
    while (!has_failed(&check) && check.graph.has_grown &&
           exact_graph_close(&check.graph)) {
        for (uint32_t key = EXACT_TEXTS; key < EXACT_NUMBERS; key++)
            separate_stretches(&check, key);
        /* A cycle makes the better report, so these come last. */
        if (check.graph.has_grown) continue;
        for (uint32_t key = EXACT_TEXTS; key < EXACT_NUMBERS; key++)
            explain_sights(&check, key);
    }
    for (uint32_t key = 0; key < EXACT_KEYS; key++)
        buf_deinit(&check.uses[key]);
    exact_graph_deinit(&check.graph);
}
