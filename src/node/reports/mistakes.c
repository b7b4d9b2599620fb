/*
 * Worker 0 dials every seed and member, so its links show what is wrong. It
 * writes the findings as text, which other threads copy under a lock.
 *
 * The codes are in diagnosis/finding_codes.h. A text must not contain a
 * figure that keeps changing, because each new text is logged.
 */
#include "node/reports/mistakes.h"
#include "node/services/settings/floor.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "base/printable.h"
#include "cluster/diagnosis/matcher.h"
#include "cluster/member/founding.h"
#include "config/choices.h"
#include "node/inside.h"
#include "node/reports/checks.h"
#include "node/reports/vitals.h"
#include "node/storage/disk_limit.h"
#include "redis/command/acl/users.h"
#include "redis/command/refusal.h"
#include "redis/command/server/save_rules.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    FINDINGS_MAX = 32,
    DIALS_MAX = 8, /* of those, about addresses that fail */
    COMMAND_BYTES = 256,
    LOOK_MS = 1000,     /* while there is no warning; otherwise in each tick */
    PATIENCE_MS = 2000, /* a shorter failure may be a node that starts */
    UNCALLED_MS = 5000,
    REOPENED_MS = 5000, /* so that a nearly full node does not flood the log */
    LOG_AGAIN_MS = 60 * 1000, /* after a finding was last seen */
};

struct label {
    char text[BUS_ADDRESS_MAX];
};

/* A copy of a struct finding that concerns at most one peer. */
struct item {
    enum finding_code code;
    uint32_t peer; /* or RING_NOBODY */
    struct label address;
    size_t summary_size;
    char text[FINDING_TEXT_BYTES], command[COMMAND_BYTES];
};

struct list {
    uint32_t count;
    struct item
        items[FINDINGS_MAX + 1]; /* the last takes those that do not fit */
};

struct mistakes {
    struct lock lock;
    struct list published; /* under the lock */
    /* The rest belongs to worker 0. */
    struct mistakes_host host;
    struct worker *worker;
    struct list found;
    int64_t started_ms, looked_ms;
    int64_t uncalled_ms; /* since when others should have connected; 0: not */
    int64_t refused_ms;  /* the last refusal of writes; 0: it has ended */
    uint64_t refusals_ended;
    int64_t near_end_s; /* see mistakes_note_near_expiry() */
    uint32_t dial_count;
    char dialled[DIALS_MAX][BUS_ADDRESS_MAX];
    struct {
        uint64_t hash;
        int64_t seen_ms;
    } logged[4 * FINDINGS_MAX];
};

static struct item *add(struct mistakes *all, enum finding_code code,
                        const char *format, ...) PRINTF_LIKE(3, 4);

static struct item *
add(struct mistakes *all, enum finding_code code, const char *format, ...)
{
    struct item *item = &all->found.items[all->found.count];
    va_list arguments;
    char text[FINDING_TEXT_BYTES];

    all->found.count += all->found.count < FINDINGS_MAX;
    *item = (struct item){.code = code, .peer = RING_NOBODY};
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    printable_copy(item->text, sizeof(text), bytes_str(text));
    return item;
}

/* The text so far becomes the summary, which the verdict quotes. */
static void
add_remedy(struct item *item, const char *remedy)
{
    size_t size = strlen(item->text);

    item->summary_size = size;
    (void)snprintf(item->text + size, sizeof(item->text) - size, ". %s",
                   remedy);
}

static void
add_finding(void *self, const struct finding *finding)
{
    struct item *item = add(self, finding->code, "%s", finding->text);

    if (finding->node_count > 0) item->peer = finding->nodes[0];
    item->summary_size = min_u64(finding->summary_size, strlen(item->text));
    (void)snprintf(item->command, COMMAND_BYTES, "%s", finding->command);
}

static struct label
address_of(const char *host, uint16_t port)
{
    struct label label;

    (void)snprintf(label.text, sizeof(label.text),
                   strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
    return label;
}

static struct label
seed_address(const struct worker *worker, uint32_t index)
{
    uint16_t port;
    const char *host = discovery_address(worker, index, &port);

    if (host == NULL && index < worker->node->ring->seed_count)
        host = worker->node->ring->seeds[index].host;
    return address_of(host != NULL ? host : "", port);
}

static struct label
name_of(const struct member_view *view)
{
    struct label label = {"a new node"};

    if (view->extras->name[0] != '\0')
        (void)snprintf(label.text, sizeof(label.text), "%s",
                       view->extras->name);
    else if (view->number != RING_NOBODY)
        (void)snprintf(label.text, sizeof(label.text), "node %u", view->number);
    return label;
}

/* ---- addresses that this node cannot connect to ---- */

static const struct {
    const char *cause, *remedy;
    bool has_detail;
    bool is_certain; /* a node that is merely down does not cause it */
} dial_texts[] = {
    [DIAL_NO_NAME] = {"its name does not resolve",
                      "Check the spelling, and this machine's DNS.", false,
                      false},
    [DIAL_NO_ANSWER] = {"there is no answer",
                        "Its machine is down, the address is wrong, or a "
                        "firewall blocks the port.",
                        false, false},
    [DIAL_NO_LISTENER] = {"the connection is refused",
                          "Start that node. If it is running, check its "
                          "bus-bind and bus-port, and the firewall.",
                          false, false},
    [DIAL_TLS] = {"TLS fails",
                  "Both nodes need the same tls-cluster, and valid "
                  "certificates from a CA that the other one trusts.",
                  true, true},
    [DIAL_CLOSED] =
        {"it closes the connection",
         "If that node is up and has loaded its data, check that this is its "
         "bus port, and that both nodes have the same tls-cluster "
         "and ring-secret.",
         false, false},
    [DIAL_SILENT] = {"it no longer answers",
                     "That node is frozen, or the network drops its packets.",
                     false, false},
    [DIAL_NOT_BUS] = {"it does not answer as a bus port",
                      "Unless that node is frozen, the port is wrong: the bus "
                      "port is the client port plus 10000, or bus-port.",
                      false, true},
    [DIAL_SECRET] = {"it has another secret",
                     "Give all nodes the same ring-secret or ring-secret-file, "
                     "or without those the same requirepass.",
                     false, true},
    [DIAL_ACCOUNT] = {"it runs under another account",
                      "Run all nodes under one account, or give them the same "
                      "ring-secret or ring-secret-file.",
                      false, true},
    [DIAL_RING_NAME] = {"it has another ring-name",
                        "Correct ring-name or ring-seeds.", true, true},
    [DIAL_OTHER_NODE] = {"another node answers there",
                         "Unless it has lost its data directory, check its "
                         "announce-address.",
                         false, true},
    [DIAL_REFUSED] = {"the handshake is refused",
                      "Compare the two nodes' configurations and versions.",
                      true, true},
};

static bool
is_lasting(const struct mistakes *all, const struct dial_fault *fault)
{
    return fault->cause == DIAL_SECRET || fault->cause == DIAL_ACCOUNT ||
           fault->cause == DIAL_RING_NAME ||
           (fault->cause != DIAL_FINE &&
            all->worker->env->now_ms - fault->since_ms >= PATIENCE_MS);
}

/* A member's address is often a seed too. */
static bool
is_new_address(struct mistakes *all, const struct label *address)
{
    for (uint32_t i = 0; i < all->dial_count; i++)
        if (strcmp(all->dialled[i], address->text) == 0) return false;
    if (all->dial_count == DIALS_MAX) return false;
    memcpy(all->dialled[all->dial_count++], address->text, BUS_ADDRESS_MAX);
    return true;
}

static bool
is_own_address(const struct ring *ring, const struct label *address)
{
    struct member_view self;

    return members_find(ring->members, &ring->link.self, &self) &&
           strcmp(address_of(self.facts->host, self.facts->bus_port).text,
                  address->text) == 0;
}

/* A `member` of NULL is a seed. */
static void
add_dial(struct mistakes *all, const struct member_view *member,
         struct label address, const struct dial_fault *fault, bool is_calling)
{
    bool has_detail = dial_texts[fault->cause].has_detail;
    const char *remedy = dial_texts[fault->cause].remedy;
    enum finding_code code = FINDING_CANNOT_CONNECT;
    struct item *item;

    if (!is_new_address(all, &address)) return;
    if (fault->cause == DIAL_NO_LISTENER &&
        is_own_address(all->worker->node->ring, &address))
        remedy = "That is this node's own address. Add it to bus-bind.";
    else if (is_calling && fault->cause == DIAL_NO_NAME)
        remedy = "That node runs. Unless DNS has yet to learn of its start, "
                 "check its announce-address.";
    else if (is_calling && !dial_texts[fault->cause].is_certain)
        remedy = "That node runs, and connects in the other direction. Open "
                 "the port in the firewalls of both, and check its bus-bind "
                 "and announce-address.";
    else if (fault->cause == DIAL_NO_LISTENER)
        code = FINDING_PEER_NOT_LISTENING;
    else if (fault->cause == DIAL_TLS &&
             matcher_blames_certificate(fault->detail))
        code = FINDING_PEER_CERTIFICATE;
    item = add(all, code, "Cannot connect to %s at %s: %s%s%s%s. %s",
               member != NULL ? name_of(member).text : "the seed", address.text,
               dial_texts[fault->cause].cause, has_detail ? " (" : "",
               has_detail ? fault->detail : "", has_detail ? ")" : "", remedy);
    item->address = address;
    if (member != NULL) item->peer = member->number;
}

/* A member that returns calls before it can be dialled again, and the fault is
 * still that of its absence. */
static bool
keeps_calling(const struct mistakes *all, const struct bus_peer *peer)
{
    return peer->called_ms != 0 &&
           all->worker->env->now_ms - peer->called_ms >= PATIENCE_MS;
}

/* A loading member accepts no links. Once it has finished, the fault stays
 * until the next attempt. */
static bool
is_excused(const struct mistakes *all, const struct member_view *view)
{
    return view->is_loading || (view->loading_ms != 0 &&
                                all->worker->env->now_ms - view->loading_ms <
                                    PATIENCE_MS + BUS_BACKOFF_MAX_MS);
}

static void
check_members(struct mistakes *all)
{
    const struct ring *ring = all->worker->node->ring;
    const struct bus *bus = all->worker->bus;
    struct member_view view;

    for (uint32_t i = 0; i < bus->peer_count; i++) {
        const struct bus_peer *peer = bus->peers[i];
        struct label address;

        if (peer->is_gone || !members_find(ring->members, &peer->id, &view) ||
            is_excused(all, &view))
            continue;
        address = address_of(view.facts->host, view.facts->bus_port);
        if (!bus_is_open(peer->dial.link) && is_lasting(all, &peer->dial.fault))
            add_dial(all, &view, address, &peer->dial.fault,
                     keeps_calling(all, peer));
        else if (peer->is_up && peer->unlinked_ms != 0 &&
                 all->worker->env->now_ms - peer->unlinked_ms >= UNCALLED_MS &&
                 is_new_address(all, &address))
            add(all, FINDING_PEER_ADDRESS_WRONG,
                "Connections to %s fail at its announced address %s, although "
                "it is up. Check its announce-address and bus-bind.",
                name_of(&view).text, address.text)
                ->peer = view.number;
    }
}

static bool
is_loopback(const char *address)
{
    return strncmp(address, "127.", 4) == 0 ||
           strncmp(address, "[::1]", 5) == 0;
}

/* Once the node has peers, a seed that is down is no mistake: the list may name
 * nodes that have left, or have yet to start. */
static void
check_seeds(struct mistakes *all, bool is_alone)
{
    const struct worker *worker = all->worker;
    bool has_remote = false;
    uint16_t port;

    for (uint32_t i = 0; i < worker->bus->seed_count; i++) {
        const struct bus_seed *seed = &worker->bus->seeds[i];
        const struct dial_fault *fault = &seed->dial.fault;
        const struct bus_peer *peer =
            seed->is_known ? bus_find(worker->bus, &seed->id) : NULL;

        if (seed->is_self) continue;
        if (discovery_address(worker, i, &port) != NULL)
            has_remote |= !is_loopback(seed_address(worker, i).text);
        if (is_lasting(all, fault) &&
            (is_alone || dial_texts[fault->cause].is_certain) &&
            (peer == NULL || !bus_is_open(peer->dial.link)))
            add_dial(all, NULL, seed_address(worker, i), fault, false);
    }
    if (has_remote && all->host.is_bus_local &&
        !atomic_load(&worker->node->ring->was_called))
        add(all, FINDING_BUS_ON_LOOPBACK,
            "The bus listens only on loopback, so the seeds on other machines "
            "cannot connect to this node. Set bus-bind to its address, and set "
            "ring-secret.");
}

/* A firewall in front of this node fails nothing that it does itself. */
static void
check_callers(struct mistakes *all, bool is_expected)
{
    const struct ring *ring = all->worker->node->ring;
    const struct bus_link *link = all->worker->bus->links;
    int64_t now_ms = all->worker->env->now_ms;
    struct member_view self;

    while (link != NULL && !bus_is_open(link))
        link = link->next;
    if (!is_expected || link == NULL || atomic_load(&ring->was_called)) {
        all->uncalled_ms = 0;
    } else if (all->uncalled_ms == 0) {
        all->uncalled_ms = now_ms;
    } else if (now_ms - all->uncalled_ms >= UNCALLED_MS &&
               members_find(ring->members, &ring->link.self, &self)) {
        add(all, FINDING_BUS_NOT_CALLED,
            "This node reaches other nodes, but none has connected to it at "
            "%s. Open that port in the firewall, and check bus-bind and "
            "announce-address.",
            address_of(self.facts->host, self.facts->bus_port).text);
    }
}

/* ---- no ring, or several ---- */

static void
check_founding(struct mistakes *all, const struct founding_state *state)
{
    if (state->wait == FOUNDING_KEEPS_KEYS)
        add_remedy(
            add(all, FINDING_KEYS_PREVENT_JOIN,
                "This node does not join the ring of its seeds, because that "
                "would lose the keys that it has loaded"),
            "Empty its data directory, or start it before the other nodes.");
    if (all->worker->env->now_ms - all->started_ms < PATIENCE_MS) return;
    if (state->wait == FOUNDING_FEW_NODES)
        add(all, FINDING_NO_RING_YET,
            "There is no ring yet: bootstrap-expect requires %u nodes, and "
            "this node has found %u. Start the others.",
            state->wanted, state->heard);
    else if (state->wait == FOUNDING_FEW_SEEDS)
        add(all, FINDING_NO_RING_YET,
            "There is no ring yet: founding one takes a majority of "
            "ring-seeds, and this node reaches %u of %u.",
            state->heard, state->wanted);
    else if (state->wait == FOUNDING_FOR_KEYS)
        add(all, FINDING_NO_RING_YET,
            "There is no ring yet: another node has loaded keys, so it must "
            "be the founder. See the status of that node.");
}

static void
check_floor(struct mistakes *all)
{
    const char *blocker = floor_blocker(all->worker->node->ring);

    if (blocker[0] != '\0' &&
        all->worker->env->now_ms - all->started_ms >= PATIENCE_MS)
        add_remedy(add(all, FINDING_LEVEL_TOO_LOW,
                       "This node serves nothing: it waits to raise the ring "
                       "to feature level %d, and %s",
                       FEATURE_LEVEL_FLOOR, blocker),
                   "Start that member. If it is stopped for good, run "
                   "'kula-ctl upgrade unblock' at this node.");
}

/* A stray node that merely calls this ring does its clients no harm. */
static void
check_rivals(struct mistakes *all, const struct founding_state *state)
{
    static const char remedy[] =
        "Rings with data never merge. Keep one, and restart the nodes of the "
        "other with empty data directories, or with another ring-name.";
    const struct worker *worker = all->worker;
    uint32_t count = 0;

    for (uint32_t i = 0; i < worker->bus->seed_count && count < 3; i++) {
        const struct bus_seed *seed = &worker->bus->seeds[i];

        if (!seed->is_known || seed->dial.fault.cause != DIAL_FINE ||
            !founding_seed_is_rival(worker->node->ring->members, i, &seed->id))
            continue;
        count++;
        add_remedy(add(all, FINDING_SEED_IN_OTHER_RING,
                       "The seed at %s belongs to another ring of the same "
                       "name, so its clients see other data",
                       seed_address(worker, i).text),
                   remedy);
    }
    if (count == 0 && state->has_met_rival)
        add(all, FINDING_OTHER_RING_CALLS,
            "A node of another ring of the same name connects to this one. %s",
            remedy);
}

/* ---- addresses that clients are given ---- */

static const char *
client_host_of(const struct member_view *view)
{
    return view->endpoint != NULL && view->endpoint->host[0] != '\0'
               ? view->endpoint->host
               : view->facts->host;
}

/* Return the directive that would tell the two apart, or NULL. */
static const char *
find_shared_port(const struct member_view *one, const struct member_view *other,
                 uint16_t *port)
{
    const struct member_endpoint *a = one->endpoint, *b = other->endpoint;
    const struct member_cluster *x = &one->extras->cluster,
                                *y = &other->extras->cluster;
    bool has_one_host = x->host[0] != '\0' && strcmp(x->host, y->host) == 0;
    const struct {
        uint16_t a, b;
        const char *directive;
    } ports[] = {
        {a->tls_port, b->tls_port, "client-announce-port"},
        {a->port, b->port, "client-announce-port"},
        {a->role_port, b->role_port, "role-announce-port"},
        {a->sentinel_port, b->sentinel_port, "sentinel-announce-port"},
        {has_one_host ? x->port : 0, y->port, "cluster-announce-port"},
        {has_one_host ? x->replica_port : 0, y->replica_port,
         "cluster-replica-announce-port"},
    };

    for (size_t i = 0; i < ARRAY_LEN(ports); i++) {
        *port = ports[i].a;
        if (*port != 0 && *port == ports[i].b) return ports[i].directive;
    }
    return NULL;
}

/* A member that is down may be this node's predecessor. */
static void
check_endpoint(struct mistakes *all, const struct member_view *self)
{
    const struct members *members = all->worker->node->ring->members;
    struct member_view view;
    const char *directive;
    uint16_t port;

    if (self->endpoint == NULL) return;
    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (view.is_self || view.health != MEMBER_UP || view.endpoint == NULL ||
            !health_is_called(all->worker->node->ring, view.number) ||
            strcmp(client_host_of(&view), client_host_of(self)) != 0)
            continue;
        directive = find_shared_port(self, &view, &port);
        if (directive == NULL) continue;
        add(all, FINDING_ADDRESS_SHARED,
            "Several nodes announce the address %s to clients, which can reach "
            "only one of them there. Give each its own %s or "
            "client-announce-address.",
            address_of(client_host_of(self), port).text, directive);
        return;
    }
}

static bool
directs_clients(const struct settings *settings)
{
    return settings_int(settings, SETTING_SENTINEL_PORT) != 0 ||
           settings_int(settings, SETTING_ROLE_PORT) != 0 ||
           settings_int(settings, SETTING_CLUSTER_CLIENT_PORT) != 0;
}

static void
add_near_expiry(struct mistakes *all, int64_t left_s)
{
    enum { DAY_S = 24 * 60 * 60 };

    add(all, FINDING_CERTIFICATE_EXPIRING,
        "A TLS certificate or its CA expires within %" PRId64 " day%s. New TLS "
        "connections will then fail. Replace the files, and send the server "
        "SIGHUP.",
        left_s / DAY_S + 1, left_s < DAY_S ? "" : "s");
}

/* `host` is where the ring sends this node's clients, or "" if they choose. */
static void
check_certificate(struct mistakes *all, const char *host)
{
    const struct cmd_shared *shared = &all->worker->node->shared;
    int64_t expiry_s = atomic_load(&shared->facts.tls_expiry_s);
    int64_t now_s = all->worker->env->host_ms / 1000;

    if (expiry_s != 0 && expiry_s < now_s)
        add_remedy(add(all,
                       settings_int(shared->settings, SETTING_PORT) == 0
                           ? FINDING_ONLY_PORT_EXPIRED
                           : FINDING_CERTIFICATE_EXPIRED,
                       "A TLS certificate or its CA has expired, so new TLS "
                       "connections fail"),
                   "Replace the files, and send the server SIGHUP.");
    else if (all->near_end_s != 0)
        add_near_expiry(all, all->near_end_s - now_s);
    if (host[0] != '\0' && directs_clients(shared->settings) &&
        all->host.certificate_misses(all->host.self, host))
        add(all, FINDING_CERTIFICATE_LACKS_HOST,
            "The TLS certificate does not cover %s, where Sentinel and cluster "
            "clients are sent, so those that verify it cannot connect. Add it "
            "to the certificate, or set client-announce-address to a name that "
            "is covered.",
            host);
}

/* ---- settings that contradict each other ---- */

static void
check_quorums(struct mistakes *all, const struct settings *settings,
              const struct ring_replicas *replicas)
{
    static const enum setting ids[] = {
        SETTING_READ_QUORUM, SETTING_WRITE_QUORUM, SETTING_SLOPPY_QUORUM};
    uint32_t copies =
        replicas->is_auto ? RING_AUTO_COPIES : ring_replicas_total(replicas);

    for (size_t i = 0; i < ARRAY_LEN(ids); i++) {
        if (settings_is_set(settings, ids[i]) &&
            settings_int(settings, ids[i]) > copies)
            add(all, FINDING_QUORUM_EXCEEDS_COPIES,
                "%s %" PRId64
                " exceeds the number of copies, so it acts as %u.%s",
                settings_name(ids[i]), settings_int(settings, ids[i]), copies,
                ids[i] == SETTING_SLOPPY_QUORUM
                    ? " To require most nodes, set it to majority."
                    : "");
    }
    if (settings_int(settings, SETTING_SLOPPY_QUORUM) != 0 &&
        settings_int(settings, SETTING_QUORUM_MODE) == QUORUM_STRICT)
        add(all, FINDING_SLOPPY_QUORUM_UNUSED,
            "With quorum-mode strict, sloppy-quorum applies only to prefixes "
            "and connections that choose sloppy mode.");
    if (settings_int(settings, SETTING_REPLACE_LOST_MAJORITY) &&
        settings_int(settings, SETTING_APPENDONLY))
        add(all, FINDING_RECOVERY_UNUSED,
            "replace-lost-majority is ignored with a commit log, because an "
            "empty node may only lack its volume.%s",
            save_rules_way_out(settings));
}

static void
check_limits(struct mistakes *all, const struct settings *settings)
{
    enum { TIER_MB_MIN = 32 }; /* segments cannot shrink with a lower limit */
    static const enum setting pairs[][2] = {
        {SETTING_SCALE_CPU_LOW, SETTING_SCALE_CPU_HIGH},
        {SETTING_SCALE_OPS_LOW, SETTING_SCALE_OPS_HIGH},
        {SETTING_SCALE_MEMORY_LOW, SETTING_SCALE_MEMORY_HIGH},
        {SETTING_SCALE_MIN_NODES, SETTING_SCALE_MAX_NODES},
        {SETTING_HINTS_MAX_BYTES, SETTING_MAXMEMORY}};
    int64_t tier = settings_int(settings, SETTING_DISK_MAX_BYTES);
    int64_t capacity = (int64_t)disk_limit_capacity(settings);

    for (size_t i = 0; i < ARRAY_LEN(pairs); i++) {
        int64_t low = settings_int(settings, pairs[i][0]);
        int64_t high = settings_int(settings, pairs[i][1]);

        if (high != 0 && low > high)
            add(all, FINDING_LIMITS_CONTRADICT,
                "%s %" PRId64 " should not exceed %s %" PRId64 ".",
                settings_name(pairs[i][0]), low, settings_name(pairs[i][1]),
                high);
    }
    if (tier > 0 && tier >> 20 < TIER_MB_MIN)
        add(all, FINDING_TIER_TOO_SMALL,
            "disk-max-bytes is below %dmb, which leaves compaction little "
            "space, so writes may be refused. Raise it well above maxmemory.",
            TIER_MB_MIN);
    else if (tier > 0 && capacity < settings_int(settings, SETTING_MAXMEMORY))
        add(all, FINDING_TIER_TOO_SMALL,
            "disk-max-bytes limits all data, including that in memory, to "
            "%" PRId64 " MiB, which is less than maxmemory. Raise it well "
            "above maxmemory.",
            capacity >> 20);
}

void
mistakes_warn(const struct settings *settings)
{
    struct mistakes *all = mem_must_zero(sizeof(*all));
    char *text = settings_text(settings, SETTING_REPLICAS);
    struct ring_replicas replicas;

    if (ring_replicas_parse(bytes_str(text), &replicas) == ERR_OK)
        check_quorums(all, settings, &replicas);
    check_limits(all, settings);
    for (uint32_t i = 0; i < all->found.count; i++)
        log_line(LOG_LEVEL_WARNING, "%s", all->found.items[i].text);
    mem_free(text);
    mem_free(all);
}

/* ---- a ring that has drifted away from its ring file ---- */

static bool
has_ring_file(const struct mistakes *all)
{
    return !settings_is_default(all->worker->node->shared.settings,
                                SETTING_RING_FILE);
}

/* A pod's name is below that of its headless Service. The Service lists the
 * pod, even while a DNS cache still has the addresses of earlier pods. */
static bool
is_pod_of(const char *pod, const char *service)
{
    const char *dot = strchr(pod, '.');

    return dot != NULL && strcmp(dot + 1, service) == 0;
}

static bool
is_seed(const struct worker *worker, const struct member_view *view)
{
    struct label address = address_of(view->facts->host, view->facts->bus_port);

    for (uint32_t i = 0; i < worker->bus->seed_count; i++) {
        const struct bus_seed *seed = &worker->bus->seeds[i];
        struct label listed = seed_address(worker, i);

        if ((seed->is_self && view->is_self) ||
            (seed->is_known && node_id_equal(&seed->id, &view->id)) ||
            strcmp(listed.text, address.text) == 0 ||
            is_pod_of(address.text, listed.text))
            return true;
    }
    return false;
}

/* A seed may name a member by another address, which shows only once it has
 * answered. So this waits until every member is up. A single seed is no mistake
 * while it is a member: it may be a load balancer. */
static void
check_seeds_left(struct mistakes *all)
{
    const struct worker *worker = all->worker;
    const struct members *members = worker->node->ring->members;
    uint32_t listed = 0, count = 0, seeds = 0;
    struct member_view view;
    uint16_t port;

    if (!has_ring_file(all)) return;
    for (uint32_t i = 0; i < worker->bus->seed_count; i++)
        listed += discovery_address(worker, i, &port) != NULL;
    for (uint32_t i = 0;
         i < members_count(members) && members_at(members, i, &view); i++) {
        if (view.health == MEMBER_REMOVED) continue;
        if (view.health != MEMBER_UP) return;
        count++;
        seeds += is_seed(worker, &view);
    }
    if (seeds < min_u64(listed, 2) && count > 1)
        add(all, FINDING_SEEDS_OUTDATED,
            "%s is in ring-seeds, so new hosts %s. List three members in the "
            "ring file, install it on every host, and restart one at a time.",
            seeds == 0 ? "No member" : "Only one member",
            seeds == 0 ? "cannot join" : "can join only while it is up");
}

/* A reload applies only the lines that were edited, so it repairs nothing. */
static void
check_file_users(struct mistakes *all)
{
    struct cmd_shared *shared = &all->worker->node->shared;
    struct buf names = {0};

    if (!has_ring_file(all) || atomic_load(&shared->is_loading)) return;
    users_name_overridden(&shared->users, &names);
    if (names.used > 0)
        add(all, FINDING_USERS_DIFFER,
            "These users are not as the ring file defines them: %.*s. A "
            "restore, an ACL command or another node's file has changed them, "
            "and a reload does not undo that. If all nodes have the current "
            "file, rotate those users' passwords to put their lines in force.",
            (int)min_u64(names.used, 300), names.data);
    buf_deinit(&names);
}

/* ---- the tick ---- */

/* Sets `host` for check_certificate(). The ring lock is held. */
static void
check_ring(struct mistakes *all, char host[MEMBER_ADDRESS_MAX + 1])
{
    const struct ring *ring = all->worker->node->ring;
    struct founding_state state = founding_state(ring->members);
    bool has_peers = members_count(ring->members) > 1;
    struct member_view self;

    check_rivals(all, &state);
    check_founding(all, &state);
    check_floor(all);
    check_members(all);
    check_seeds(all, !has_peers);
    check_seeds_left(all);
    check_callers(
        all, has_peers || (state.is_seed && state.wait == FOUNDING_FOR_OTHERS));
    if (!has_peers || !members_find(ring->members, &ring->link.self, &self))
        return;
    check_endpoint(all, &self);
    (void)snprintf(host, MEMBER_ADDRESS_MAX + 1, "%s", client_host_of(&self));
}

static void
look(struct mistakes *all)
{
    struct node *node = all->worker->node;
    char *announced =
        settings_text(node->shared.settings, SETTING_CLIENT_ANNOUNCE_ADDRESS);
    char host[MEMBER_ADDRESS_MAX + 1] = "";
    const struct diagnosis_sink sink = {add_finding, all};

    all->found.count = all->dial_count = 0;
    if (node->ring != NULL && !worker_is_reading(all->worker) &&
        !atomic_load(&node->ring->is_twin)) {
        lock_take(&node->ring->lock);
        check_ring(all, host);
        check_quorums(all, node->shared.settings, &node->ring->replicas);
        lock_drop(&node->ring->lock);
    }
    check_certificate(all, announced[0] != '\0' ? announced : host);
    mem_free(announced);
    if (all->host.report_certificate != NULL)
        all->host.report_certificate(all->host.self, &sink);
    check_file_users(all);
    check_limits(all, node->shared.settings);
    if (all->host.files != NULL)
        all->host.report_files(all->host.files, node, &sink);
    checks_run(all->worker, &sink);
}

static void
log_once(struct mistakes *all, enum log_level level, const char *text,
         const char *command, uint64_t episode)
{
    uint64_t hash =
        hash_plain(bytes_str(text)) ^ hash_plain(bytes_str(command)) ^ episode;
    int64_t now_ms = all->worker->env->now_ms;
    size_t at = 0;

    for (size_t i = 0; i < ARRAY_LEN(all->logged); i++) {
        if (all->logged[at].hash != hash &&
            (all->logged[i].hash == hash ||
             all->logged[i].seen_ms < all->logged[at].seen_ms))
            at = i;
    }
    if (all->logged[at].hash != hash ||
        now_ms - all->logged[at].seen_ms >= LOG_AGAIN_MS)
        log_line(level, "%s%s%s", text, command[0] != '\0' ? " " : "", command);
    all->logged[at].hash = hash;
    all->logged[at].seen_ms = now_ms;
}

/* Status asks the gates itself, so a refusal is only logged here. */
static void
check_space(struct mistakes *all)
{
    const struct node *node = all->worker->node;
    const char *warning = disk_limit_warning(node, vitals_free_bytes(node));
    const char *why = refusal_find(all->worker->env).text;
    int64_t now_ms = all->worker->env->now_ms;

    if (warning != NULL)
        add(all, FINDING_DISK_SPACE_LOW, "%s%s", warning,
            save_rules_way_out(node->shared.settings));
    if (why != NULL) {
        log_once(all, LOG_LEVEL_WARNING, "This node refuses writes:", why,
                 all->refusals_ended);
        all->refused_ms = now_ms;
    } else if (all->refused_ms != 0 && now_ms - all->refused_ms > REOPENED_MS) {
        log_line(LOG_LEVEL_NOTICE, "This node accepts writes again");
        all->refused_ms = 0;
        all->refusals_ended++;
    }
}

struct mistakes *
mistakes_start(struct node *node, const struct mistakes_host *host)
{
    node->mistakes = mem_must_zero(sizeof(*node->mistakes));
    node->mistakes->host = *host;
    node->mistakes->worker = &node->workers[0];
    return node->mistakes;
}

void
mistakes_note_near_expiry(struct node *node, int64_t end_s)
{
    if (node->mistakes != NULL) node->mistakes->near_end_s = end_s;
}

static bool
has_warning(const struct list *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (!finding_is_note(finding_kind(list->items[i].code))) return true;
    return false;
}

void
mistakes_tick(struct node *node)
{
    struct mistakes *all = node->mistakes;
    int64_t now_ms = all->worker->env->now_ms;

    if (all->started_ms == 0) all->started_ms = now_ms;
    if (!has_warning(&all->found) && now_ms - all->looked_ms < LOOK_MS) return;
    all->looked_ms = now_ms;
    look(all);
    if (!atomic_load(&node->shared.is_loading)) check_space(all);
    lock_take(&all->lock);
    all->published.count = all->found.count;
    memcpy(all->published.items, all->found.items,
           all->found.count * sizeof(*all->found.items));
    lock_drop(&all->lock);
    for (uint32_t i = 0; i < all->found.count; i++)
        log_once(all,
                 finding_is_note(finding_kind(all->found.items[i].code))
                     ? LOG_LEVEL_NOTICE
                     : LOG_LEVEL_WARNING,
                 all->found.items[i].text, all->found.items[i].command, 0);
}

void
mistakes_report(const struct node *node, const struct diagnosis_sink *sink)
{
    struct mistakes *all = node->mistakes;

    if (all == NULL) return;
    lock_take(&all->lock);
    for (uint32_t i = 0; i < all->published.count; i++) {
        const struct item *item = &all->published.items[i];
        struct finding finding = {.code = item->code,
                                  .nodes = &item->peer,
                                  .node_count = item->peer != RING_NOBODY,
                                  .address = item->address.text,
                                  .text = item->text,
                                  .summary_size = item->summary_size,
                                  .command = item->command};

        sink->take(sink->self, &finding);
    }
    lock_drop(&all->lock);
}

void
mistakes_check_files(const struct node *node, struct buf *problems)
{
    const struct mistakes *all = node->mistakes;

    if (all != NULL && all->host.files != NULL)
        all->host.check_files(all->host.files, problems);
}
