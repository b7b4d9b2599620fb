/*
 * Where clients can reach each member. Entries are versioned and relayed like
 * the extras, in a section of their own. A ring that
 * directs no clients sends nothing.
 */
#include "cluster/member/inside.h"

/* Heartbeats by which extras may be newer. Beyond that, the member has stopped
 * announcing an endpoint. */
enum { STALE_BEATS = 30 };

void
members_set_endpoint(struct members *members,
                     const struct member_endpoint *endpoint)
{
    members->self->endpoint = *endpoint;
    members->self->endpoint_version = 1;
}

const struct member_endpoint *
endpoints_of(const struct member *member)
{
    return member->endpoint_version != 0 &&
                   member->extras_version <=
                       member->endpoint_version + STALE_BEATS
               ? &member->endpoint
               : NULL;
}

/* Later releases' fields, each for a section of its own. */
struct additions {
    struct buf role_ports, subnets;
};

static void
put_subnets(struct buf *out, const struct subnets *subnets)
{
    wire_put_bytes(out, bytes_of((const char *)subnets->list,
                                 subnets->count * sizeof(*subnets->list)));
}

static bool
read_subnets(struct bytes list, struct subnets *subnets)
{
    size_t count = list.size / sizeof(*subnets->list);

    if (count == 0 || count > SUBNETS_MAX ||
        list.size % sizeof(*subnets->list) != 0)
        return false;
    *subnets = (struct subnets){.count = (uint8_t)count};
    memcpy(subnets->list, list.data, list.size);
    for (size_t i = 0; i < count; i++) {
        if (subnets->list[i].bits > SUBNET_BITS) return false;
    }
    return true;
}

static void
put_entry(struct buf *out, struct additions *more, const struct member *member,
          uint64_t version)
{
    const struct member_endpoint *endpoint = endpoints_of(member);

    if (endpoint == NULL || !rows_is_live(member)) return;
    wire_put_varint(out, member->number);
    wire_put_varint(out, version);
    wire_put_bytes(out, bytes_str(endpoint->host));
    wire_put_u16(out, endpoint->port);
    wire_put_u16(out, endpoint->tls_port);
    wire_put_u16(out, endpoint->sentinel_port);
    wire_put_u8(out, endpoint->state);
    if (endpoint->role_port != 0) {
        wire_put_varint(&more->role_ports, member->number);
        wire_put_varint(&more->role_ports, version);
        wire_put_u16(&more->role_ports, endpoint->role_port);
    }
    if (endpoint->subnets.count > 0) {
        wire_put_varint(&more->subnets, member->number);
        wire_put_varint(&more->subnets, version);
        put_subnets(&more->subnets, &endpoint->subnets);
    }
}

static void
put_addition(struct buf *out, uint8_t tag, struct buf *body)
{
    size_t place = codec_section(out, tag);

    wire_put_raw(out, buf_bytes(body));
    codec_section_end(out, place);
    buf_deinit(body);
}

void
endpoints_put(const struct members *members, struct buf *out, uint32_t others)
{
    size_t place = codec_section(out, SECTION_ENDPOINTS);
    struct additions more = {0};
    uint32_t i;

    put_entry(out, &more, members->self, members->self->pulse->heartbeat);
    for (i = 0; i < members->count && others > 0; i++) {
        const struct member *row =
            members->rows[(members->extras_at + i) % members->count];

        if (row == members->self || !rows_is_live(row)) continue;
        put_entry(out, &more, row, row->endpoint_version);
        others--;
    }
    codec_section_end(out, place);
    put_addition(out, SECTION_ROLE_PORTS, &more.role_ports);
    put_addition(out, SECTION_SUBNETS, &more.subnets);
}

bool
endpoints_take(struct members *members, uint32_t sender, struct bytes body)
{
    struct wire_reader reader = wire_reader(body);

    while (!wire_is_done(&reader)) {
        uint64_t number = wire_varint(&reader);
        uint64_t version = wire_varint(&reader);
        struct bytes host = wire_bytes(&reader);
        struct member_endpoint endpoint = {.port = wire_u16(&reader)};
        struct member *member;

        endpoint.tls_port = wire_u16(&reader);
        endpoint.sentinel_port = wire_u16(&reader);
        endpoint.state = wire_u8(&reader);
        if (reader.is_bad || number >= RING_NUMBERS || version >= COUNTS_MOST ||
            host.size > MEMBER_ADDRESS_MAX)
            return false;
        member = members->by_number[number];
        /* The state may change between two heartbeats. */
        if (member == NULL || member == members->self ||
            version + (number == sender) <= member->endpoint_version)
            continue;
        if (host.size > 0) memcpy(endpoint.host, host.data, host.size);
        member->endpoint = endpoint;
        member->endpoint_version = version;
    }
    return true;
}

/* An addition completes the endpoint of the same version. Return that, or NULL.
 */
static struct member_endpoint *
read_subject(struct members *members, struct wire_reader *reader)
{
    uint64_t number = wire_varint(reader), version = wire_varint(reader);
    struct member *member;

    reader->is_bad |= number >= RING_NUMBERS;
    member = reader->is_bad ? NULL : members->by_number[number];
    return member != NULL && member != members->self &&
                   version == member->endpoint_version
               ? &member->endpoint
               : NULL;
}

bool
endpoints_take_role_ports(struct members *members, struct bytes body)
{
    struct wire_reader reader = wire_reader(body);

    while (!wire_is_done(&reader)) {
        struct member_endpoint *endpoint = read_subject(members, &reader);
        uint16_t port = wire_u16(&reader);

        if (reader.is_bad) return false;
        if (endpoint != NULL) endpoint->role_port = port;
    }
    return true;
}

bool
endpoints_take_subnets(struct members *members, struct bytes body)
{
    struct wire_reader reader = wire_reader(body);

    while (!wire_is_done(&reader)) {
        struct member_endpoint *endpoint = read_subject(members, &reader);
        struct subnets subnets;

        if (!read_subnets(wire_bytes(&reader), &subnets) || reader.is_bad)
            return false;
        if (endpoint != NULL) endpoint->subnets = subnets;
    }
    return true;
}
