/*
 * The seed table. It starts with one entry per word of ring-seeds. Once a name
 * has been resolved, its entry is unused and each of its addresses has an entry
 * of its own. Until then the name counts as one silent seed.
 *
 * An address keeps its index for as long as the name has it, because the index
 * is the request id of the gossip sent there.
 */
#include "cluster/member/inside.h"

static bool
is_address_of(const struct seed *seed, uint32_t name)
{
    return seed->address.text[0] != '\0' && seed->name == name;
}

static bool
is_listed(const struct seed *seed, const struct member_ip *addresses,
          uint32_t count)
{
    uint32_t i;

    for (i = 0; i < count; i++)
        if (strcmp(seed->address.text, addresses[i].text) == 0) return true;
    return false;
}

/* Returns false if the table is full. */
static bool
add_address(struct members *members, uint32_t name,
            const struct member_ip *address)
{
    uint32_t place = members->seed_count, i;

    for (i = members->configured_seeds; i < members->seed_count; i++) {
        const struct seed *seed = &members->seeds[i];

        if (is_address_of(seed, name) && is_listed(seed, address, 1))
            return true;
        if (seed->is_unused) place = i;
    }
    if (place == MEMBER_SEED_TABLE_MAX) return false;
    if (place == members->seed_count) members->seed_count++;
    members->seeds[place] = (struct seed){.name = name, .address = *address};
    members->founding.candidate_ms = 0;
    members->founding.next_ask_ms = 0;
    return true;
}

void
members_seed_resolved(struct members *members, uint32_t name,
                      const struct member_ip *addresses, uint32_t count)
{
    bool has_all = true;
    uint32_t i;

    ASSERT(name < members->configured_seeds);
    if (count == 0) return;
    for (i = members->configured_seeds; i < members->seed_count; i++) {
        struct seed *seed = &members->seeds[i];

        if (is_address_of(seed, name) && !is_listed(seed, addresses, count))
            *seed = (struct seed){.is_unused = true};
    }
    for (i = 0; i < count; i++)
        has_all &= add_address(members, name, &addresses[i]);
    members->seeds[name] = (struct seed){.is_unused = has_all};
}

bool
members_seed_address(const struct members *members, uint32_t seed,
                     uint32_t *name, struct member_ip *address)
{
    if (seed >= members->seed_count) return false;
    *name = members->seeds[seed].name;
    *address = members->seeds[seed].address;
    return true;
}

static bool
is_ipv6(const struct seed *seed)
{
    return strchr(seed->address.text, ':') != NULL;
}

/* A dual-stack name lists each node twice, and the bus often listens on one
 * family only. So only the family in which more nodes answered counts. */
bool
seeds_is_counted(const struct members *members, const struct seed *seed)
{
    uint32_t listed[2] = {0}, answered[2] = {0}, i;

    if (seed->is_self || seed->is_unused) return false;
    if (seed->address.text[0] == '\0') return true;
    for (i = members->configured_seeds; i < members->seed_count; i++) {
        const struct seed *other = &members->seeds[i];

        if (!is_address_of(other, seed->name)) continue;
        listed[is_ipv6(other)]++;
        answered[is_ipv6(other)] += other->is_self || other->has_id;
    }
    if (answered[0] != answered[1])
        return is_ipv6(seed) == (answered[1] > answered[0]);
    return is_ipv6(seed) == (listed[1] > listed[0]);
}
