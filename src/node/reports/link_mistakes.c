/*
 * Find out why a node cannot connect to its seeds and members, or why they form
 * no ring. Worker 0 dials all of them, so its links show what is wrong.
 */
#include "node/reports/mistake_list.h"

#include "cluster/diagnosis/matcher.h"
#include "cluster/member/founding.h"
#include "node/inside.h"
#include "node/services/settings/floor.h"

#include <stdio.h>

enum {
    PATIENCE_MS = 2000, /* a shorter failure may be a node that starts */
    UNCALLED_MS = 5000,
};

static struct mistake_label
seed_address(const struct worker *worker, uint32_t index)
{
    uint16_t port;
    const char *host = discovery_address(worker, index, &port);

    if (host == NULL && index < worker->node->ring->seed_count)
        host = worker->node->ring->seeds[index].host;
    return mistake_address(host != NULL ? host : "", port);
}

static struct mistake_label
name_of(const struct member_view *view)
{
    struct mistake_label label = {"a new node"};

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
is_new_address(struct mistakes *all, const struct mistake_label *address)
{
    for (uint32_t i = 0; i < all->dial_count; i++)
        if (strcmp(all->dialled[i], address->text) == 0) return false;
    if (all->dial_count == MISTAKE_DIALS_MAX) return false;
    memcpy(all->dialled[all->dial_count++], address->text, BUS_ADDRESS_MAX);
    return true;
}

static bool
is_own_address(const struct ring *ring, const struct mistake_label *address)
{
    struct member_view self;

    return members_find(ring->members, &ring->link.self, &self) &&
           strcmp(mistake_address(self.facts->host, self.facts->bus_port).text,
                  address->text) == 0;
}

/* A `member` of NULL is a seed. */
static void
add_dial(struct mistakes *all, const struct member_view *member,
         struct mistake_label address, const struct dial_fault *fault,
         bool is_calling)
{
    bool has_detail = dial_texts[fault->cause].has_detail;
    const char *remedy = dial_texts[fault->cause].remedy;
    enum finding_code code = FINDING_CANNOT_CONNECT;
    struct mistake *item;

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
    item = mistake_add(all, code, "Cannot connect to %s at %s: %s%s%s%s. %s",
                       member != NULL ? name_of(member).text : "the seed",
                       address.text, dial_texts[fault->cause].cause,
                       has_detail ? " (" : "", has_detail ? fault->detail : "",
                       has_detail ? ")" : "", remedy);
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
        struct mistake_label address;

        if (peer->is_gone || !members_find(ring->members, &peer->id, &view) ||
            is_excused(all, &view))
            continue;
        address = mistake_address(view.facts->host, view.facts->bus_port);
        if (!bus_is_open(peer->dial.link) && is_lasting(all, &peer->dial.fault))
            add_dial(all, &view, address, &peer->dial.fault,
                     keeps_calling(all, peer));
        else if (peer->is_up && peer->unlinked_ms != 0 &&
                 all->worker->env->now_ms - peer->unlinked_ms >= UNCALLED_MS &&
                 is_new_address(all, &address))
            mistake_add(
                all, FINDING_PEER_ADDRESS_WRONG,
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
        mistake_add(
            all, FINDING_BUS_ON_LOOPBACK,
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
        mistake_add(
            all, FINDING_BUS_NOT_CALLED,
            "This node reaches other nodes, but none has connected to it at "
            "%s. Open that port in the firewall, and check bus-bind and "
            "announce-address.",
            mistake_address(self.facts->host, self.facts->bus_port).text);
    }
}

/* ---- no ring, or several ---- */

static void
check_founding(struct mistakes *all, const struct founding_state *state)
{
    if (state->wait == FOUNDING_KEEPS_KEYS)
        mistake_add_remedy(
            mistake_add(
                all, FINDING_KEYS_PREVENT_JOIN,
                "This node does not join the ring of its seeds, because that "
                "would lose the keys that it has loaded"),
            "Empty its data directory, or start it before the other nodes.");
    if (all->worker->env->now_ms - all->started_ms < PATIENCE_MS) return;
    if (state->wait == FOUNDING_FEW_NODES)
        mistake_add(
            all, FINDING_NO_RING_YET,
            "There is no ring yet: bootstrap-expect requires %u nodes, and "
            "this node has found %u. Start the others.",
            state->wanted, state->heard);
    else if (state->wait == FOUNDING_FEW_SEEDS)
        mistake_add(all, FINDING_NO_RING_YET,
                    "There is no ring yet: founding one takes a majority of "
                    "ring-seeds, and this node reaches %u of %u.",
                    state->heard, state->wanted);
    else if (state->wait == FOUNDING_FOR_KEYS)
        mistake_add(
            all, FINDING_NO_RING_YET,
            "There is no ring yet: another node has loaded keys, so it must "
            "be the founder. See the status of that node.");
}

static void
check_floor(struct mistakes *all)
{
    const char *blocker = floor_blocker(all->worker->node->ring);

    if (blocker[0] != '\0' &&
        all->worker->env->now_ms - all->started_ms >= PATIENCE_MS)
        mistake_add_remedy(
            mistake_add(all, FINDING_LEVEL_TOO_LOW,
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
        mistake_add_remedy(
            mistake_add(all, FINDING_SEED_IN_OTHER_RING,
                        "The seed at %s belongs to another ring of the same "
                        "name, so its clients see other data",
                        seed_address(worker, i).text),
            remedy);
    }
    if (count == 0 && state->has_met_rival)
        mistake_add(
            all, FINDING_OTHER_RING_CALLS,
            "A node of another ring of the same name connects to this one. %s",
            remedy);
}

/* ---- seeds that have left the ring ---- */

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
    struct mistake_label address =
        mistake_address(view->facts->host, view->facts->bus_port);

    for (uint32_t i = 0; i < worker->bus->seed_count; i++) {
        const struct bus_seed *seed = &worker->bus->seeds[i];
        struct mistake_label listed = seed_address(worker, i);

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

    if (!mistake_has_ring_file(all)) return;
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
        mistake_add(
            all, FINDING_SEEDS_OUTDATED,
            "%s is in ring-seeds, so new hosts %s. List three members in the "
            "ring file, install it on every host, and restart one at a time.",
            seeds == 0 ? "No member" : "Only one member",
            seeds == 0 ? "cannot join" : "can join only while it is up");
}

void
link_mistakes_check(struct mistakes *all)
{
    const struct ring *ring = all->worker->node->ring;
    struct founding_state state = founding_state(ring->members);
    bool has_peers = members_count(ring->members) > 1;

    check_rivals(all, &state);
    check_founding(all, &state);
    check_floor(all);
    check_members(all);
    check_seeds(all, !has_peers);
    check_seeds_left(all);
    check_callers(
        all, has_peers || (state.is_seed && state.wait == FOUNDING_FOR_OTHERS));
}
