#include "sim/swarms/message_clients.h"

#include "base/hash.h"
#include "cluster/replication/host/state.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    BURST = 5,
    HANG_MS = 30 * 1000,
    REST_MS = 1500,
    KEYLESS_KINDS = 3,
    SETS_MOST = 32,
    STALL_MS = 200, /* with a stalled feed on top, a node lags */
    BEHIND_MS = 20, /* with a stalled feed on top, it falls behind */
};

struct leaders {
    uint64_t tenures; /* a hash of all sets' tenures; 0: nobody leads */
    uint32_t node;    /* the primary, while there is one set */
};

struct sent {
    uint32_t connection, kind, home;
    struct leaders leaders; /* at that time */
    /* A bit for each subscriber, and then for each bystander OF_CHANNEL. */
    uint32_t heard_by, hearers;
    /* A bit for each subscriber. */
    uint32_t late_from_home, late_from_primary, late_from_successor;
    bool is_event, is_answered, is_refused, is_chained, has_one_primary;
    bool is_early; /* it was heard before its primary changed */
};

struct heard {
    uint64_t index, number;
};

#define PLAIN "redis.call('PUBLISH', 'c', '=@,0')"
#define COUNT "redis.call('PUBLISH', 'c', '=@,' .. redis.call('INCR', 'n'))"
#define NUMBERED "EVAL \"" COUNT "\" 1 n\n"

/* INFO makes a cross-node transaction. So does DBSIZE in a MULTI. With DBSIZE,
 * such a transaction holds all keys. */
#define CROSS_SCRIPT "EVAL \"redis.call('INFO', 'none') "
#define CROSS_MULTI "MULTI\nINFO none\n"
#define HOLDING_MULTI "MULTI\nDBSIZE\n"

/* `@` is the message's index, and `#` a key with events. Those without keys
 * come first. */
static const char *const KINDS[] = {
    "PUBLISH c =@,0\n",
    "EVAL \"" PLAIN "\" 0\n",
    "MULTI\nPUBLISH c =@,0\nEXEC\n",
    "MULTI\nINCR m\nPUBLISH c =@,0\nEXEC\n",
    CROSS_MULTI "INCR m\nPUBLISH c =@,0\nEXEC\n",
    CROSS_SCRIPT COUNT "\" 2 m n\n",
    HOLDING_MULTI "INCR m\nPUBLISH c =@,0\nEXEC\n",
    CROSS_SCRIPT "redis.call('DBSIZE') " PLAIN "\" 1 m\n",
    "EVAL \"redis.call('DBSIZE') " PLAIN "\" 1 m\n",
    "EVAL \"" PLAIN "\" 1 m\n",
    "MULTI\n" NUMBERED "EXEC\n",
    NUMBERED,
    NUMBERED,
    NUMBERED,
    NUMBERED,
    "SET =@,0 x\n",
    "SET # x\n",
    "SET # x PX 5\n",
    "DEL #\n",
    "DEL #\n",
    "MULTI\nSETRANGE # 150000 x\nEXPIRE # 99\nEXEC\n",
};

static uint32_t
roll(const struct message_clients *all, uint32_t below)
{
    return (uint32_t)rng_below(sim_rng(all->world->sim), below);
}

/* sets_primary() would still name the last primary of a set without one. */
static struct leaders
leaders_of(const struct ordered_world *world)
{
    uint64_t ids[SETS_MOST] = {0}, tenures[SETS_MOST] = {0};
    struct leaders leaders = {0};

    for (uint32_t node = 0; node < world->nodes; node++) {
        const struct sets *sets =
            sim_is_up(world->sim, node) ? sim_sets(world->sim, node) : NULL;

        for (uint32_t i = 0; sets != NULL && i < sets->present.own_count; i++) {
            const struct local_set *local =
                sets->present.views[sets->present.own[i]].local;
            uint32_t at = 0;

            if (local == NULL) continue;
            while (ids[at] != 0 && ids[at] != local->set->id)
                ASSERT(++at < SETS_MOST);
            ids[at] = local->set->id;
            if (rset_own_tenure(local->log) <= tenures[at]) continue;
            tenures[at] = rset_own_tenure(local->log);
            leaders.node = node % HOMES;
        }
    }
    for (uint32_t at = 0; at < SETS_MOST; at++)
        leaders.tenures +=
            tenures[at] != 0 ? hash_mix(ids[at], tenures[at]) : 0;
    return leaders;
}

/* Events of different primaries have no order. */
static void
watch_primary(struct message_clients *all)
{
    all->is_calm &= leaders_of(all->world).tenures == all->tenures;
}

/* Return true if the primary sends it, and not the client's node. */
static bool
is_logged(const struct sent *sent)
{
    const char *kind = KINDS[sent->kind];

    return sent->kind >= KEYLESS_KINDS && strstr(kind, CROSS_SCRIPT) == NULL &&
           strstr(kind, CROSS_MULTI) == NULL &&
           strstr(kind, HOLDING_MULTI) == NULL;
}

/* Return a bit for each subscriber that the node reaches late. */
static uint32_t
late_from(const struct message_clients *all, uint32_t node)
{
    uint32_t late = all->troubled[node];

    for (uint32_t i = 0; i < HOMES; i++) {
        if (sim_now_ms(all->world->sim) < all->lags_until_ms[i])
            late |= i == node ? (1U << HOMES) - 1 : 1U << i;
    }
    return late & ~(1U << node);
}

static void
note_trouble(const struct message_clients *all, struct sent *sent)
{
    sent->late_from_home |= late_from(all, sent->home);
    sent->late_from_primary |= late_from(all, sent->leaders.node);
    for (uint32_t i = 0; i < HOMES; i++) {
        if (i != sent->leaders.node)
            sent->late_from_successor |= late_from(all, i);
    }
}

/* Return the subscribers at which it may swap with another sender's message. */
static uint32_t
late_hearers(const struct sent *sent)
{
    if (!is_logged(sent)) return sent->late_from_home;
    return sent->late_from_home | (sent->has_one_primary || sent->is_early
                                       ? sent->late_from_primary
                                       : sent->late_from_successor);
}

static uint32_t
sent_count(const struct message_clients *all)
{
    return (uint32_t)(all->messages.used / sizeof(struct sent));
}

static struct sent *
sent_at(const struct message_clients *all, uint64_t index)
{
    ASSERT(index < sent_count(all));
    return (struct sent *)(void *)all->messages.data + index;
}

static void
drop_front(struct buf *buf, size_t size)
{
    buf->used -= size;
    memmove(buf->data, buf->data + size, buf->used);
}

static bool
has_same_primary(const struct message_clients *all, const struct sent *sent)
{
    return sent->leaders.tenures != 0 &&
           sent->leaders.tenures == leaders_of(all->world).tenures;
}

static void
take_reply(struct message_client *client, const char *text)
{
    int64_t index = *(int64_t *)(void *)client->due.data;
    struct sent *sent;

    drop_front(&client->due, sizeof(index));
    if (strncmp(text, "-ERR", 4) == 0)
        ordered_fail(client->all->world, "%s", text);
    if (index < 0) return;
    sent = sent_at(client->all, (uint64_t)index);
    sent->is_answered = text[0] != '-' && strstr(text, "\n-") == NULL;
    sent->is_refused = strncmp(text, "-NOQUORUM", 9) == 0;
    sent->has_one_primary = has_same_primary(client->all, sent);
    note_trouble(client->all, sent);
    sent->is_chained = !(client->all->unchained >> client->node & 1);
}

static void
take_event(struct message_client *client, char *text)
{
    struct message_clients *all = client->all;
    uint64_t key = strtoull(text, &text, 10);
    bool *is_present = &client->is_present[key % EVENT_KEYS];
    const char *name = strchr(text + 2, '\n') + 1;
    bool is_expired = strcmp(name, "expired\r\n") == 0;
    bool is_evicted = strcmp(name, "evicted\r\n") == 0;

    watch_primary(all);
    if (!all->is_calm || key / EVENT_KEYS != all->period) return;
    if (*is_present == (strcmp(name, "new\r\n") == 0))
        ordered_fail(all->world, "node %u: key %u is %s, but gets %s",
                     client->node, (uint32_t)key,
                     *is_present ? "present" : "absent", name);
    *is_present = !is_expired && !is_evicted && strcmp(name, "del\r\n") != 0;
    all->events++;
    all->expired += is_expired;
    all->evicted += is_evicted;
}

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct message_client *client = context;
    size_t size;

    (void)conn;
    if (bytes.size == 0) return;
    buf_must_add(&client->in, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_bytes(&client->in))) > 0) {
        char text[200], *at;

        (void)snprintf(text, sizeof(text), "%.*s", (int)size, client->in.data);
        drop_front(&client->in, size);
        if (client->due.used > 0 && strstr(text, "pmessage") == NULL) {
            take_reply(client, text);
        } else if ((at = strchr(text, '=')) != NULL) {
            struct heard heard = {.index = strtoull(at + 1, &at, 10)};
            struct sent *sent = sent_at(client->all, heard.index);

            sent->is_early =
                sent->is_early || has_same_primary(client->all, sent);
            heard.number = strtoull(at + 1, NULL, 10);
            if (strstr(at, "\nnew") == NULL)
                buf_must_add(&client->heard, &heard, sizeof(heard));
        } else if ((at = strstr(text, "__:e")) != NULL) {
            take_event(client, at + 4);
        }
    }
}

static void
send_lines(struct message_client *client, const char *lines, int64_t index)
{
    struct message_clients *all = client->all;
    uint32_t key = all->period * EVENT_KEYS + roll(all, EVENT_KEYS);
    struct buf out = {0};

    for (; *lines != '\0'; lines++) {
        if (*lines == '@') {
            buf_must_printf(&out, "%lld", (long long)index);
        } else if (*lines == '#') {
            buf_must_printf(&out, "e%u", key);
        } else {
            buf_must_add(&out, lines, 1);
        }
        if (*lines == '\n')
            buf_must_add(&client->due,
                         &(int64_t){lines[1] == '\0' ? index : -1},
                         sizeof(index));
    }
    sim_to_arrays(&out);
    sim_send(all->world->sim, client->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* Return the bystanders that the loss of its reply may disconnect. */
static uint32_t
concerned_by(uint32_t kind)
{
    if (strstr(KINDS[kind], "PUBLISH") == NULL || kind < KEYLESS_KINDS)
        return 0;
    return 1U << OF_CHANNEL;
}

static bool
is_in_mix(uint32_t kind, enum message_mix mix)
{
    return mix == MIX_ALL || concerned_by(kind) == 0 ||
           (mix == MIX_NO_SCRIPTS && strstr(KINDS[kind], "EVAL") == NULL);
}

static uint32_t
roll_kind(const struct message_clients *all)
{
    uint32_t kind;

    do {
        kind = roll(all, ARRAY_LEN(KINDS));
    } while (!is_in_mix(kind, all->mix));
    return kind;
}

static void
send_any(struct message_client *client)
{
    struct message_clients *all = client->all;
    struct sent sent = {.connection = client->connection,
                        .kind = roll_kind(all),
                        .home = client->node,
                        .leaders = leaders_of(all->world),
                        .hearers = all->hearers};
    int64_t index = -1;

    sent.is_event = KINDS[sent.kind][0] == 'S';
    if (!sent.is_event) sent.hearers |= all->hearers << HOMES;
    if (strchr(KINDS[sent.kind], '@') != NULL) {
        index = sent_count(all);
        note_trouble(all, &sent);
        buf_must_add(&all->messages, &sent, sizeof(sent));
    }
    send_lines(client, KINDS[sent.kind], index);
}

static bool
reconnects(struct message_clients *all, struct message_client *client,
           uint32_t node)
{
    struct sim *sim = all->world->sim;

    if (client->conn != NULL && !sim_is_closed(client->conn)) return false;
    if (client->conn != NULL) sim_disconnect(sim, client->conn);
    client->all = all;
    client->node = node;
    client->connection = all->connections++;
    client->in.used = client->due.used = 0;
    client->conn = sim_connect(sim, node, roll(all, sim_workers(sim)), client,
                               NULL, on_bytes);
    ASSERT(client->conn != NULL);
    return true;
}

/* With threads, the seed suspends workers for long enough to make a node lag.
 */
static void
watch_workers(struct message_clients *all, uint32_t node)
{
    struct sim *sim = all->world->sim;
    bool is_suspended = false;

    for (uint32_t i = 0; i < sim_workers(sim); i++)
        is_suspended |= sim_is_suspended(sim, node, i);
    all->stalled_ms[node] = is_suspended ? all->stalled_ms[node] + 1 : 0;
    all->has_stalled |= all->stalled_ms[node] >= BEHIND_MS;
    if (all->stalled_ms[node] >= STALL_MS)
        all->lags_until_ms[node] = sim_now_ms(sim) + STALL_MS;
}

void
message_clients_wait(struct message_clients *all, int64_t ms)
{
    for (; ms > 0; ms--) {
        (void)sim_run_for(all->world->sim, 1);
        watch_primary(all);
        for (uint32_t i = 0; i < HOMES && all->world->has_threads; i++)
            watch_workers(all, i);
    }
}

static void
await_replies(const struct message_client *client)
{
    for (int ms = 0; ms < HANG_MS; ms++) {
        if (client->due.used == 0 || sim_is_closed(client->conn)) return;
        message_clients_wait(client->all, 1);
    }
    ordered_fail(client->all->world, "a client of node %u hangs", client->node);
}

static void
on_bystander_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    struct message_client *client = context;
    size_t size;

    (void)conn;
    client->due.used = 0;
    if (bytes.size == 0 ||
        client != &client->all->bystanders[client->node][OF_CHANNEL])
        return;
    buf_must_add(&client->in, bytes.data, bytes.size);
    while ((size = sim_reply_size(buf_bytes(&client->in))) > 0) {
        const char *at = memchr(client->in.data, '=', size);

        if (at != NULL)
            sent_at(client->all, strtoull(at + 1, NULL, 10))->heard_by |=
                1U << (HOMES + client->node);
        drop_front(&client->in, size);
    }
}

static void
seat_bystander(struct message_clients *all, uint32_t node, uint32_t kind)
{
    static const char *const lines[] = {
        [OF_EVENTS] = "PSUBSCRIBE __keyspace@*\n",
        [OF_CHANNEL] = "SUBSCRIBE c\n",
        [OF_QUIET_CHANNEL] = "SUBSCRIBE quiet\n",
        [OF_QUIET_PATTERN] = "PSUBSCRIBE calm:*\n"};
    struct message_client *client = &all->bystanders[node][kind];
    struct sim *sim = all->world->sim;

    if (client->conn != NULL && !sim_is_closed(client->conn)) return;
    if (client->conn != NULL) sim_disconnect(sim, client->conn);
    client->all = all;
    client->node = node;
    client->in.used = 0;
    client->conn = sim_connect(sim, node, roll(all, sim_workers(sim)), client,
                               NULL, on_bystander_bytes);
    ASSERT(client->conn != NULL);
    send_lines(client, lines[kind], -1);
    await_replies(client);
}

void
message_clients_begin(struct message_clients *all, bool is_calm)
{
    all->period++;
    all->is_calm = is_calm;
    all->has_stalled = false;
    all->hearers = (1U << HOMES) - 1;
    all->first = sent_count(all);
    all->tenures = leaders_of(all->world).tenures;
    for (uint32_t i = 0; i < HOMES; i++) {
        struct message_client *client = &all->subscribers[i];

        if (reconnects(all, client, i))
            send_lines(client, "PSUBSCRIBE *\n", -1);
        await_replies(client);
        memset(client->is_present, 0, sizeof(client->is_present));
        for (uint32_t kind = 0; kind < BYSTANDERS; kind++)
            seat_bystander(all, i, kind);
    }
    for (uint32_t i = 0; i < SENDERS; i++)
        (void)reconnects(all, &all->senders[i], i % HOMES);
}

void
message_clients_work(struct message_clients *all, int64_t ms)
{
    for (; ms > 0; ms--) {
        struct message_client *client = &all->senders[roll(all, SENDERS)];

        if (!sim_is_closed(client->conn) &&
            client->due.used <= sizeof(int64_t)) {
            for (uint32_t left = 1 + roll(all, BURST); left > 0; left--)
                send_any(client);
        }
        message_clients_wait(all, 1);
    }
}

void
message_clients_rest(struct message_clients *all)
{
    for (uint32_t i = 0; i < SENDERS; i++)
        await_replies(&all->senders[i]);
    (void)sim_run_for(all->world->sim, REST_MS);
}

bool
message_clients_have_failed_over(const struct message_clients *all)
{
    return leaders_of(all->world).tenures != all->tenures;
}

uint32_t
message_clients_concerned(const struct message_clients *all, uint32_t homes,
                          bool in_flight)
{
    uint32_t concerned = 0;

    for (uint32_t i = all->first; i < sent_count(all); i++) {
        const struct sent *sent = sent_at(all, i);

        if ((homes >> sent->home & 1) || (in_flight && !sent->has_one_primary))
            concerned |= concerned_by(sent->kind);
    }
    return concerned;
}

static void
excuse(struct message_clients *all, uint32_t hearer)
{
    for (uint32_t i = all->first; i < sent_count(all); i++)
        sent_at(all, i)->hearers &= ~(1U << hearer);
}

void
message_clients_check_closed(struct message_clients *all,
                             const uint32_t allowed[HOMES])
{
    for (uint32_t node = 0; node < HOMES; node++) {
        for (uint32_t kind = 0; kind < BYSTANDERS; kind++) {
            if (sim_is_closed(all->bystanders[node][kind].conn) &&
                !(allowed[node] >> kind & 1))
                ordered_fail(all->world,
                             "node %u closes bystander %u in period %u", node,
                             kind, all->period);
        }
        if (sim_is_closed(all->bystanders[node][OF_CHANNEL].conn))
            excuse(all, HOMES + node);
        if (!sim_is_closed(all->subscribers[node].conn)) continue;
        if (allowed[node] == 0)
            ordered_fail(all->world, "node %u closes its subscriber", node);
        all->closed += all->hearers >> node & 1;
        excuse(all, node);
    }
}

/* Return true if `sent` may come after the later message `ahead`. */
static bool
may_swap(const struct sent *sent, const struct sent *ahead, uint32_t node)
{
    return (is_logged(sent) || is_logged(ahead)) &&
           (late_hearers(sent) | late_hearers(ahead)) >> node & 1 &&
           (is_logged(sent) != is_logged(ahead) || !sent->is_chained ||
            !ahead->is_chained);
}

/* Only leases order the messages of a cross-node transaction, and a failure can
 * end those. */
static bool
follows_log(const struct sent *sent)
{
    return sent->is_chained &&
           (is_logged(sent) ||
            (sent->has_one_primary &&
             (sent->late_from_home | sent->late_from_primary |
              sent->late_from_successor) == 0));
}

static void
check_order(struct message_clients *all, const struct message_client *client)
{
    const struct heard *heard = (const void *)client->heard.data;
    uint64_t last[SIM_CONNS_MAX][2] = {0}; /* by is_logged() */
    uint64_t number = 0;

    for (size_t i = 0; i < client->heard.used / sizeof(*heard); i++) {
        struct sent *sent = sent_at(all, heard[i].index);
        const char *fault = NULL;

        if (sent->is_answered && !sent->is_event) {
            uint64_t *latest = last[sent->connection];

            for (int k = 0; k < 2; k++) {
                if (heard[i].index < latest[k] &&
                    !may_swap(sent, sent_at(all, latest[k]), client->node))
                    fault = "after a later one of its connection";
            }
            latest[is_logged(sent)] =
                max_u64(latest[is_logged(sent)], heard[i].index);
        }
        if (follows_log(sent) && heard[i].number != 0) {
            if (heard[i].number <= number)
                fault = "after a later one of the log";
            number = heard[i].number;
            all->numbers++;
        }
        if (sent->is_refused) fault = "despite NOQUORUM";
        if (sent->heard_by >> client->node & 1) fault = "twice";
        sent->heard_by |= 1U << client->node;
        if (fault != NULL)
            ordered_fail(all->world, "node %u gets message %u of kind %u %s",
                         client->node, (uint32_t)heard[i].index, sent->kind,
                         fault);
    }
}

static void
close_client(struct message_client *client)
{
    sim_disconnect(client->all->world->sim, client->conn);
    buf_deinit(&client->in);
    buf_deinit(&client->due);
    buf_deinit(&client->heard);
}

void
message_clients_end(struct message_clients *all)
{
    for (uint32_t i = 0; i < HOMES; i++) {
        check_order(all, &all->subscribers[i]);
        close_client(&all->subscribers[i]);
        for (uint32_t kind = 0; kind < BYSTANDERS; kind++)
            close_client(&all->bystanders[i][kind]);
    }
    for (uint32_t i = 0; i < sent_count(all); i++) {
        const struct sent *sent = sent_at(all, i);

        if (!sent->is_answered) continue;
        all->delayed += (sent->hearers & late_hearers(sent)) != 0;
        if ((sent->hearers & ~sent->heard_by) != 0)
            ordered_fail(
                all->world,
                "message %u of kind %u from node %u is lost at node %d", i,
                sent->kind, sent->home,
                __builtin_ctz(sent->hearers & ~sent->heard_by) % HOMES);
    }
    if (all->events == 0) ordered_fail(all->world, "no event has come");
    for (uint32_t i = 0; i < SENDERS; i++)
        close_client(&all->senders[i]);
    buf_deinit(&all->messages);
}
