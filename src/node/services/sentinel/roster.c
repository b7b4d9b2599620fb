/*
 * Source: Thaler and Ravishankar, "Using Name-Based Mappings to Increase Hit
 * Rates" (1998): rendezvous hashing.
 */
#include "node/services/sentinel/roster.h"

#include "base/hash.h"
#include "base/memory.h"

static uint16_t
port_of(const struct roster_node *node, bool is_tls)
{
    return is_tls ? node->endpoint.tls_port : node->endpoint.port;
}

const struct roster_node *
roster_choose(const struct roster *roster, const struct client *client,
              bool is_tls)
{
    return roster_choose_at(roster, client, is_tls, 0);
}

const struct roster_node *
roster_choose_at(const struct roster *roster, const struct client *client,
                 bool is_tls, uint16_t port)
{
    uint64_t seed = hash_plain(client_host(client->address)), best_score = 0;
    const struct roster_node *best = NULL;
    struct subnet host;
    bool has_ip = subnet_parse(client_host(client->address), &host);
    int best_rank = 0;
    uint32_t i;

    for (i = 0; i < roster->count; i++) {
        const struct roster_node *node = &roster->nodes[i];
        uint64_t score = hash_mix(hash_mix(seed, node->number), seed);
        /* By tier, and then by the longest prefix. */
        int rank = node->tier * 2 * SUBNET_BITS -
                   (has_ip ? subnet_match(&node->endpoint.subnets, &host) : 0);

        if (port_of(node, is_tls) == 0 ||
            (port != 0 && port_of(node, is_tls) != port))
            continue;
        if (best == NULL || rank < best_rank ||
            (rank == best_rank && score > best_score)) {
            best = node;
            best_rank = rank;
            best_score = score;
        }
    }
    return best;
}

const struct roster_node *
roster_choose_listed(const struct roster *roster, const struct client *client,
                     bool is_tls)
{
    const struct roster_node *originals[ROSTER_SENIORS] = {0}, *choice;
    struct roster_node nodes[ROSTER_SENIORS];
    struct roster seniors = {nodes, 0};

    for (uint32_t i = 0; i < roster->count; i++) {
        const struct roster_node *node = &roster->nodes[i];

        if (!node->is_senior || node->tier >= TIER_REMOTE ||
            node->endpoint.role_port == 0)
            continue;
        ASSERT(seniors.count < ROSTER_SENIORS);
        originals[seniors.count] = node;
        nodes[seniors.count++] = *node;
    }
    choice = roster_choose(&seniors, client, is_tls);
    return choice != NULL ? originals[choice - nodes]
                          : roster_choose(roster, client, is_tls);
}

uint16_t
roster_own_port(const struct roster *roster, bool is_tls)
{
    for (uint32_t i = 0; i < roster->count; i++) {
        if (roster->nodes[i].is_self) return port_of(&roster->nodes[i], is_tls);
    }
    return 0;
}

struct node_address
roster_address(const struct roster_node *node, const struct client *client,
               bool is_tls)
{
    struct node_address address = {.port = port_of(node, is_tls)};
    struct bytes host = node->is_announced
                            ? bytes_str(node->endpoint.host)
                            : client_route(client, node->endpoint.host);

    if (host.size > 0) memcpy(address.host, host.data, host.size);
    return address;
}

void
roster_merge(struct roster *to, const struct roster *from)
{
    to->nodes = mem_must_array(to->nodes, (size_t)to->count + from->count,
                               sizeof(*to->nodes));
    for (uint32_t i = 0; i < from->count; i++) {
        const struct roster_node *node = &from->nodes[i];
        uint32_t at = 0;

        while (at < to->count && to->nodes[at].number != node->number)
            at++;
        if (at == to->count)
            to->nodes[to->count++] = *node;
        else if (node->tier <= to->nodes[at].tier)
            to->nodes[at] = *node;
    }
}

bool
roster_has_successor(const struct roster *roster)
{
    uint32_t i;

    for (i = 0; i < roster->count; i++) {
        if (!roster->nodes[i].is_self && roster->nodes[i].tier < TIER_DEPARTING)
            return true;
    }
    return false;
}
