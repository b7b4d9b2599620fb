/*
 * A node with a row names its address in its facts. A node without a ring has
 * no row, and two heirs may know only their seeds and not each other. So every
 * node without a vote lists itself, and those that it hears, in each payload.
 */
#include "cluster/member/heirs.h"

#include "base/hash.h"
#include "cluster/member/inside.h"

enum {
    ASK_MS = 1000,
    RELAYED_MS = 2 * ASK_MS, /* for so long, a node is listed to others */
    HEARD_MS = 3 * ASK_MS,
};

void
heirs_enable(struct members *members, bool is_on)
{
    members->heirs.is_on = is_on;
    if (!is_on) members->heirs.count = 0;
}

bool
heirs_are_enabled(const struct members *members)
{
    return members->heirs.is_on;
}

static uint64_t
address_of(const struct member_facts *facts)
{
    return hash_mix(hash_plain(bytes_str(facts->host)), facts->bus_port);
}

static bool
has_vote(const struct members *members, const struct member *row)
{
    struct member_view view;

    return row->number != 0 && members_find(members, &row->id, &view) &&
           !members_is_newcomer(members, &view);
}

static bool
is_recent(const struct members *members, int64_t ms, int64_t most_ms)
{
    return ms != 0 && members->now_ms - ms < most_ms;
}

/* ---- who is heard ---- */

/* A full list replaces the node that has been silent for longest. */
static void
note(struct members *members, const struct node_id *id, uint64_t address,
     bool is_direct)
{
    struct heirs *heirs = &members->heirs;
    struct heir *heir = NULL, *oldest = heirs->list;

    for (uint32_t i = 0; i < heirs->count && heir == NULL; i++) {
        if (node_id_equal(&heirs->list[i].id, id)) heir = &heirs->list[i];
        if (heirs->list[i].heard_ms < oldest->heard_ms)
            oldest = &heirs->list[i];
    }
    if (heir == NULL) {
        heir = heirs->count < HEIRS_MAX ? &heirs->list[heirs->count++] : oldest;
        *heir = (struct heir){.id = *id};
    }
    heir->address = address;
    heir->heard_ms = members->now_ms;
    if (is_direct) heir->direct_ms = members->now_ms;
}

static void
take_list(struct members *members, const struct node_id *from,
          struct bytes body)
{
    struct wire_reader reader = wire_reader(body);

    for (uint32_t i = 0; i <= HEIRS_MAX && !wire_is_done(&reader); i++) {
        struct node_id id = wire_node_id(&reader);
        uint64_t address = wire_u64(&reader);

        if (reader.is_bad) break;
        note(members, &id, address, node_id_equal(&id, from));
    }
    members->stats.bad_frames += !wire_is_done(&reader);
}

void
heirs_take(struct members *members, const struct node_id *from,
           struct wire_reader sections)
{
    struct bytes body;
    uint8_t tag;

    if (!members->heirs.is_on) return;
    while (codec_next(&sections, &tag, &body)) {
        if (tag == SECTION_HEIRS) take_list(members, from, body);
    }
}

void
heirs_put(const struct members *members, struct buf *out)
{
    const struct heirs *heirs = &members->heirs;
    size_t place;

    /* A node with keys never joins. */
    if (!heirs->is_on || members->has_written ||
        has_vote(members, members->self))
        return;
    place = codec_section(out, SECTION_HEIRS);
    wire_put_node_id(out, &members->self->id);
    wire_put_u64(out, address_of(&members->self->facts));
    for (uint32_t i = 0; i < heirs->count; i++) {
        if (!is_recent(members, heirs->list[i].direct_ms, RELAYED_MS)) continue;
        wire_put_node_id(out, &heirs->list[i].id);
        wire_put_u64(out, heirs->list[i].address);
    }
    codec_section_end(out, place);
}

/* ---- who is lost ---- */

bool
heirs_replace(const struct members *members, const struct member_view *view)
{
    uint64_t address = address_of(view->facts);

    if (!members->heirs.is_on || view->health == MEMBER_UP) return false;
    if (address == address_of(&members->self->facts)) return true;
    for (uint32_t i = 0; i < members->heirs.count; i++) {
        const struct heir *heir = &members->heirs.list[i];

        if (heir->address == address && !node_id_equal(&heir->id, &view->id) &&
            is_recent(members, heir->heard_ms, HEARD_MS))
            return true;
    }
    return false;
}

/* A silent newcomer counts too: a layout that this node has missed may have
 * given it a vote. */
bool
heirs_replace_all(const struct members *members)
{
    struct member_view view;

    for (uint32_t i = 0; members_at(members, i, &view); i++) {
        if (view.number != 0 && view.health != MEMBER_UP &&
            view.health != MEMBER_REMOVED && !heirs_replace(members, &view))
            return false;
    }
    return members->heirs.is_on;
}

/* ---- a ring without survivors ---- */

/* A node without a number also waits for the newcomers to go, or it would take
 * the ring from them again. */
static bool
hears_a_member(const struct members *members)
{
    for (uint32_t i = 0; i < members->count; i++) {
        const struct member *row = members->rows[i];

        if (rows_is_live(row) && !row->is_down && row->suspect_ms == 0 &&
            (members->self->number == 0 || has_vote(members, row)))
            return true;
    }
    return false;
}

static bool
is_heir(const struct members *members, const struct node_id *id)
{
    for (uint32_t i = 0; i < members->heirs.count; i++) {
        if (node_id_equal(&members->heirs.list[i].id, id))
            return is_recent(members, members->heirs.list[i].direct_ms,
                             HEARD_MS);
    }
    return node_id_equal(id, &members->self->id);
}

/* A silent seed may be a member that this node has never heard of. */
static bool
are_all_seeds_heirs(const struct members *members)
{
    for (uint32_t i = 0; i < members->seed_count; i++) {
        const struct seed *seed = &members->seeds[i];

        if (seeds_is_counted(members, seed) &&
            !(seed->has_id && is_heir(members, &seed->id)))
            return false;
    }
    return true;
}

void
heirs_tick(struct members *members)
{
    if (!members->heirs.is_on || has_vote(members, members->self)) return;
    if (members->now_ms >= members->heirs.next_ask_ms) {
        members->heirs.next_ask_ms = members->now_ms + ASK_MS;
        found_ask_seeds(members);
    }
    if (hears_a_member(members) || !heirs_replace_all(members) ||
        !are_all_seeds_heirs(members))
        return;
    members_log(members, "members: empty nodes have taken the places of all "
                         "members; leaving their ring to found a new one");
    found_abandon(members);
}
