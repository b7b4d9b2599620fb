/*
 * A map is made once and read by all workers, so everything that costs is
 * done here: one walk per token, and one more for each slot in which somebody
 * is pending. Lists that are equal are kept once: three members in one rack
 * make six of them, not 16384, and they stay in the cache.
 */
#include "ring/map.h"

#include "base/hash.h"
#include "base/memory.h"
#include "ring/circle.h"

struct tally {
    uint32_t owned, first, pending;
};

struct ring_map {
    struct ring_lists open; /* the two below, for map.h: it comes first */
    struct circle circle;   /* for stand-ins */
    uint16_t *of_slot;      /* index into lists */
    struct ring_list *lists;
    uint32_t list_count, list_room;
    struct tally *tallies;    /* by index of the member */
    uint16_t *target_of_slot; /* index into lists */
    uint16_t *runs;           /* by slot; see ring_map_run() */
    uint16_t *primary_at;     /* node number by token position, or NULL */
    uint64_t hash, epoch;
};

/* Finds a list by its content while the map is being made. */
struct finder {
    uint32_t mask;
    uint32_t *places; /* index + 1 */
};

static uint32_t
hash_of(const struct ring_list *list)
{
    uint64_t hash = hash_mix(list->count, list->pending);
    uint32_t i;

    for (i = 0; i < list->count; i++)
        hash = hash_mix(hash, list->owners[i]);
    hash ^= hash >> 32;
    return (uint32_t)hash != 0 ? (uint32_t)hash : 1;
}

static bool
lists_equal(const struct ring_list *a, const struct ring_list *b)
{
    return a->hash == b->hash && a->count == b->count &&
           a->pending == b->pending && a->is_spreading == b->is_spreading &&
           memcmp(a->owners, b->owners, a->count * sizeof(a->owners[0])) == 0;
}

/* Index of the list, which is kept if it is new. */
static uint16_t
keep_list(struct ring_map *map, struct finder *finder,
          const struct ring_list *list)
{
    uint32_t place = list->hash & finder->mask;

    for (; finder->places[place] != 0; place = (place + 1) & finder->mask) {
        uint32_t index = finder->places[place] - 1;

        if (lists_equal(&map->lists[index], list)) return (uint16_t)index;
    }
    if (map->list_count == map->list_room) {
        map->list_room = map->list_room == 0 ? 16 : map->list_room * 2;
        map->lists =
            mem_must_array(map->lists, map->list_room, sizeof(*map->lists));
    }
    map->lists[map->list_count] = *list;
    finder->places[place] = ++map->list_count;
    return (uint16_t)(map->list_count - 1);
}

/* The lowest number of those that will own the slot and don't serve it. */
static uint16_t
find_pending(const struct circle *circle, const struct circle_owners *target,
             uint32_t slot)
{
    uint16_t pending = RING_NOBODY;
    uint32_t i;

    for (i = 0; i < target->count; i++) {
        const struct circle_member *member =
            &circle->members[target->members[i]];

        if (circle_serves(member, slot)) continue;
        if (pending == RING_NOBODY || member->number < pending)
            pending = member->number;
    }
    return pending;
}

/* The list of a slot whose walk begins at `token`. `target`: the owners as if
 * all members served it. */
static void
make_list(struct circle *circle, uint32_t slot, uint32_t token,
          const struct circle_owners *target, struct ring_list *list)
{
    struct circle_owners serving;
    uint32_t i;

    *list = (struct ring_list){.pending = find_pending(circle, target, slot)};
    /* if all of the target serve it, those are the owners already */
    if (list->pending != RING_NOBODY) {
        circle_walk(circle, token, slot, CIRCLE_ANY, &serving);
        target = &serving;
    }
    list->count = (uint8_t)target->count;
    for (i = 0; i < target->count; i++)
        list->owners[i] = circle->members[target->members[i]].number;
    list->hash = hash_of(list);
}

static void
count_list(struct ring_map *map, uint32_t slot)
{
    const struct ring_list *list = &map->lists[map->of_slot[slot]];
    const struct ring_list *target = ring_map_target(map, slot);
    uint32_t slots = map->runs[slot], i;

    for (i = 0; i < list->count; i++) {
        uint16_t index = circle_find(&map->circle, list->owners[i]);

        if (index == CIRCLE_NONE) continue; /* removed, not yet replaced */
        map->tallies[index].owned += slots;
        if (i == 0) map->tallies[index].first += slots;
    }
    for (i = 0; i < target->count; i++) {
        if (ring_map_is_pending(map, slot, target->owners[i]))
            map->tallies[circle_find(&map->circle, target->owners[i])]
                .pending += slots;
    }
}

/* Neighbouring slots mostly have the same list, so they are counted in runs. */
static void
count_lists(struct ring_map *map)
{
    uint32_t count = map->circle.slot_count, slot;

    map->runs = mem_must(count * sizeof(*map->runs));
    for (slot = count; slot-- > 0;) {
        bool continues =
            slot + 1 < count && map->of_slot[slot] == map->of_slot[slot + 1] &&
            map->target_of_slot[slot] == map->target_of_slot[slot + 1];

        map->runs[slot] = continues ? (uint16_t)(map->runs[slot + 1] + 1) : 1;
    }
    for (slot = 0; slot < count; slot += map->runs[slot])
        count_list(map, slot);
}

void
ring_list_toward(const struct ring_list *current,
                 const struct ring_list *target, struct ring_list *list)
{
    uint32_t i;

    *list = *current;
    /* An owner that stays leads, so that no primary drops out in mid-write. */
    for (i = 0; i < current->count; i++) {
        if (!ring_list_owns(target, current->owners[i])) continue;
        list->owners[i] = current->owners[0];
        list->owners[0] = current->owners[i];
        break;
    }
    list->pending = RING_NOBODY;
    list->is_spreading = false;
    for (i = target->count; i > 0; i--) {
        if (!ring_list_owns(current, target->owners[i - 1]))
            list->pending = target->owners[i - 1];
    }
    list->hash = hash_of(list);
}

static void
note_primaries(struct ring_map *map, const struct ring_member *member)
{
    if (member->led_count > 0 && map->primary_at == NULL) {
        map->primary_at =
            mem_must_zero(map->circle.slot_count * sizeof(*map->primary_at));
    }
    for (uint32_t i = 0; i < member->led_count; i++)
        map->primary_at[member->led[i]] = (uint16_t)member->number;
}

static void
put_primary_first(const struct ring_map *map, uint32_t token,
                  struct circle_owners *owners)
{
    for (uint32_t i = 1; map->primary_at != NULL && i < owners->count; i++) {
        uint16_t index = owners->members[i];

        if (map->circle.members[index].number != map->primary_at[token])
            continue;
        owners->members[i] = owners->members[0];
        owners->members[0] = index;
    }
}

/* Return true if the slot has at least three owners, and none is leaving. */
static bool
may_spread(const struct circle *circle, const struct ring_list *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        uint16_t index = circle_find(circle, list->owners[i]);

        if (index == CIRCLE_NONE || circle->members[index].tokens == 0)
            return false;
    }
    return list->count >= RING_AUTO_COPIES;
}

/* R and W follow the longest list, so all slots spread in the same step. */
static bool
may_all_spread(const struct circle *circle, const struct ring_list *current)
{
    for (uint32_t slot = 0; slot < circle->slot_count; slot++) {
        if (!may_spread(circle, &current[slot])) return false;
    }
    return true;
}

/* With `replicas auto`, surplus owners leave before any enters. Until a slot
 * may spread, it takes its next owner from the rack where the fewest stay. */
static void
choose_pending(const struct ring_map *map, const struct ring_list *target,
               bool all_spread, struct ring_list *list)
{
    bool grows = list->count < target->count;
    bool waits = grows && !all_spread && may_spread(&map->circle, list);
    uint32_t least = UINT32_MAX;

    list->is_spreading = grows && all_spread;
    if (waits || list->count > target->count) list->pending = RING_NOBODY;
    for (uint32_t i = 0; grows && !waits && i < target->count; i++) {
        uint32_t risk = 0;

        if (ring_list_owns(list, target->owners[i])) continue;
        for (uint32_t k = 0; k < list->count; k++)
            risk +=
                ring_list_owns(target, list->owners[k]) &&
                ring_map_share_rack(map, list->owners[k], target->owners[i]);
        if (risk >= least) continue;
        least = risk;
        list->pending = target->owners[i];
    }
    list->hash = hash_of(list);
}

static void
fill_lists(struct ring_map *map, const struct ring_list *current, bool is_auto)
{
    struct circle *circle = &map->circle;
    uint32_t slot, token = 0;
    bool is_round = false; /* behind the last token the first one follows */
    struct finder finder = {.mask = circle->slot_count * 4 - 1};
    struct ring_list list = {.count = 0};
    struct circle_owners target = {.count = 0};
    uint16_t final = 0;
    bool all_spread =
        is_auto && current != NULL && may_all_spread(circle, current);

    finder.places =
        mem_must_zero(((size_t)finder.mask + 1) * sizeof(*finder.places));
    for (slot = 0; slot < circle->slot_count; slot++) {
        bool is_new_range = slot == 0 || (!is_round && token < slot);

        if (is_new_range) {
            if (circle->token_count > 0) {
                token = circle_at(circle, slot);
                circle_walk(circle, token, CIRCLE_ANY, CIRCLE_ANY, &target);
                put_primary_first(map, token, &target);
            }
            is_round = token < slot;
            make_list(circle, CIRCLE_ANY, token, &target, &list);
            final = keep_list(map, &finder, &list);
        }
        map->of_slot[slot] = map->target_of_slot[slot] = final;
        if (current != NULL && !is_new_range &&
            lists_equal(&current[slot], &current[slot - 1])) {
            map->of_slot[slot] = map->of_slot[slot - 1];
        } else if (current != NULL) {
            ring_list_toward(&current[slot], &map->lists[final], &list);
            if (is_auto)
                choose_pending(map, &map->lists[final], all_spread, &list);
            map->of_slot[slot] = keep_list(map, &finder, &list);
        } else if (circle->joining_count > 0) {
            make_list(circle, slot, token, &target, &list);
            map->of_slot[slot] = keep_list(map, &finder, &list);
        }
        map->hash = hash_mix(map->hash, list.hash);
    }
    count_lists(map);
    mem_free(finder.places);
}

struct ring_map *
ring_map_new(const struct ring_member *members, uint32_t count,
             const struct ring_replicas *replicas, uint32_t slot_count)
{
    return ring_map_agreed(members, count, replicas, slot_count, NULL, 0);
}

struct ring_map *
ring_map_agreed(const struct ring_member *members, uint32_t count,
                const struct ring_replicas *replicas, uint32_t slot_count,
                const struct ring_list *current, uint64_t epoch)
{
    struct ring_map *map = mem_must_zero(sizeof(*map));

    circle_init(&map->circle, members, count, replicas, slot_count);
    map->hash = map->epoch = epoch;
    map->of_slot = mem_must(slot_count * sizeof(*map->of_slot));
    map->target_of_slot = mem_must(slot_count * sizeof(*map->target_of_slot));
    map->tallies = mem_must_zero((size_t)(count + 1) * sizeof(*map->tallies));
    for (uint32_t i = 0; i < count; i++)
        note_primaries(map, &members[i]);
    fill_lists(map, current, replicas->is_auto);
    map->lists =
        mem_must_array(map->lists, map->list_count, sizeof(*map->lists));
    map->open =
        (struct ring_lists){map->of_slot, map->lists, map->circle.slot_count};
    map->list_room = map->list_count;
    return map;
}

void
ring_map_free(struct ring_map *map)
{
    if (map == NULL) return;
    circle_deinit(&map->circle);
    mem_free(map->of_slot);
    mem_free(map->target_of_slot);
    mem_free(map->runs);
    mem_free(map->primary_at);
    mem_free(map->lists);
    mem_free(map->tallies);
    mem_free(map);
}

uint32_t
ring_map_slot_count(const struct ring_map *map)
{
    return map->circle.slot_count;
}

uint64_t
ring_map_hash(const struct ring_map *map)
{
    return map->hash;
}

uint64_t
ring_map_epoch(const struct ring_map *map)
{
    return map->epoch;
}

bool
ring_map_plans_primaries(const struct ring_map *map)
{
    return map->primary_at != NULL;
}

bool
ring_map_has_member(const struct ring_map *map, uint32_t number)
{
    return circle_find(&map->circle, number) != CIRCLE_NONE;
}

bool
ring_map_share_rack(const struct ring_map *map, uint32_t a, uint32_t b)
{
    uint16_t one = circle_find(&map->circle, a),
             other = circle_find(&map->circle, b);

    return one != CIRCLE_NONE && other != CIRCLE_NONE &&
           map->circle.members[one].rack == map->circle.members[other].rack;
}

uint64_t
ring_map_dc(const struct ring_map *map, uint32_t number)
{
    uint16_t index = circle_find(&map->circle, number);

    ASSERT(index != CIRCLE_NONE);
    return map->circle.racks[map->circle.members[index].rack].dc;
}

uint32_t
ring_map_rack(const struct ring_map *map, uint32_t number)
{
    uint16_t index = circle_find(&map->circle, number);

    ASSERT(index != CIRCLE_NONE);
    return map->circle.members[index].rack;
}

const struct ring_list *
ring_map_target(const struct ring_map *map, uint32_t slot)
{
    ASSERT(slot < map->circle.slot_count);
    return &map->lists[map->target_of_slot[slot]];
}

uint32_t
ring_map_run(const struct ring_map *map, uint32_t slot)
{
    ASSERT(slot < map->circle.slot_count);
    return map->runs[slot];
}

bool
ring_map_will_own(const struct ring_map *map, uint32_t slot, uint32_t number)
{
    return ring_list_owns(ring_map_target(map, slot), number);
}

bool
ring_map_is_pending(const struct ring_map *map, uint32_t slot, uint32_t number)
{
    const struct ring_list *list = &map->lists[map->of_slot[slot]];

    if (!list->is_spreading) return list->pending == number;
    return ring_map_will_own(map, slot, number) &&
           !ring_list_owns(list, number);
}

static bool
has_rack_of(const struct circle *circle, const struct ring_list *list,
            uint32_t number)
{
    uint16_t index = circle_find(circle, number);

    for (uint32_t i = 0; index != CIRCLE_NONE && i < list->count; i++) {
        uint16_t other = circle_find(circle, list->owners[i]);

        if (other != CIRCLE_NONE &&
            circle->members[other].rack == circle->members[index].rack)
            return true;
    }
    return false;
}

/* As in a walk, the first owner of each rack comes before the rest. */
struct ring_list
ring_map_holders(const struct ring_map *map, const struct ring_list *list,
                 uint32_t slot)
{
    struct ring_list holders = {.pending = list->pending};
    uint32_t end = list->count;

    if (!ring_map_plans_primaries(map)) return *list;
    for (uint32_t i = 0; i < list->count; i++) {
        uint16_t number = list->owners[(slot + i) % list->count];

        if (has_rack_of(&map->circle, &holders, number))
            holders.owners[--end] = number;
        else
            holders.owners[holders.count++] = number;
    }
    holders.count = list->count;
    holders.hash = hash_of(&holders);
    return holders;
}

/* A walk for stand-ins: on the stack, as all workers share the map. */
struct search {
    const struct ring_map *map;
    const struct ring_list *list;
    uint32_t slot, met, count, room;
    uint16_t *out;
    uint64_t seen[RING_NUMBERS / 64]; /* by index */
};

static void
consider(struct search *search, uint16_t index)
{
    const struct circle_member *member = &search->map->circle.members[index];
    uint64_t bit = UINT64_C(1) << index % 64;

    if (search->seen[index / 64] & bit) return;
    search->seen[index / 64] |= bit;
    search->met++;
    if (member->group == CIRCLE_NONE) return;
    if (!circle_serves(member, search->slot)) return;
    if (ring_map_is_pending(search->map, search->slot, member->number)) return;
    if (ring_list_owns(search->list, member->number)) return;
    if (search->count < search->room)
        search->out[search->count++] = member->number;
}

uint32_t
ring_map_standins(const struct ring_map *map, uint32_t slot, uint16_t *out,
                  uint32_t room)
{
    const struct circle *circle = &map->circle;
    struct search search = {.map = map,
                            .list = ring_map_list(map, slot),
                            .slot = slot,
                            .room = room,
                            .out = out};
    uint32_t first, at, i;

    if (circle->token_count == 0) return 0;
    first = at = circle_at(circle, slot);
    do {
        consider(&search, circle_holder(circle, at));
        i = circle->holder[at] & CIRCLE_SHARED ? circle_others(circle, at)
                                               : circle->shared_count;
        for (; i < circle->shared_count && circle->shared[i] >> 16 == at; i++)
            consider(&search, (uint16_t)circle->shared[i]);
        at = circle->next[at];
    } while (at != first && search.count < room &&
             search.met < circle->member_count);
    return search.count;
}

static struct tally
tally_of(const struct ring_map *map, uint32_t number)
{
    uint16_t index = circle_find(&map->circle, number);

    if (index == CIRCLE_NONE) return (struct tally){0};
    return map->tallies[index];
}

uint32_t
ring_map_owned(const struct ring_map *map, uint32_t number)
{
    return tally_of(map, number).owned;
}

uint32_t
ring_map_first(const struct ring_map *map, uint32_t number)
{
    return tally_of(map, number).first;
}

uint32_t
ring_map_pending(const struct ring_map *map, uint32_t number)
{
    return tally_of(map, number).pending;
}

uint32_t
ring_map_copies(const struct ring_map *map)
{
    uint32_t i, copies = 0;

    for (i = 0; i < map->circle.group_count; i++) {
        copies += (uint32_t)min_u64(map->circle.groups[i].quota,
                                    map->circle.groups[i].members);
    }
    return copies;
}

bool
ring_map_holds_none(const struct ring_map *map, uint32_t number)
{
    uint16_t index = circle_find(&map->circle, number);

    return index != CIRCLE_NONE &&
           map->circle.members[index].group == CIRCLE_NONE;
}

bool
ring_list_same_owners(const struct ring_list *a, const struct ring_list *b)
{
    uint32_t i;

    if (a->count != b->count) return false;
    for (i = 0; i < a->count; i++) {
        if (!ring_list_owns(b, a->owners[i])) return false;
    }
    return true;
}
