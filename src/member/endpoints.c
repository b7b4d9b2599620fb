/*
 * Where clients can reach each member. Entries are versioned and relayed like
 * the extras, in a section of their own that older releases skip. A ring that
 * directs no clients sends nothing.
 */
#include "member/inside.h"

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

static void
put_entry(struct buf *out, struct buf *role_ports, const struct member *member,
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
    if (endpoint->role_port == 0) return;
    wire_put_varint(role_ports, member->number);
    wire_put_varint(role_ports, version);
    wire_put_u16(role_ports, endpoint->role_port);
}

void
endpoints_put(const struct members *members, struct buf *out, uint32_t others)
{
    size_t place = codec_section(out, SECTION_ENDPOINTS);
    struct buf role_ports = {0};
    uint32_t i;

    put_entry(out, &role_ports, members->self, members->self->pulse->heartbeat);
    for (i = 0; i < members->count && others > 0; i++) {
        const struct member *row =
            members->rows[(members->extras_at + i) % members->count];

        if (row == members->self || !rows_is_live(row)) continue;
        put_entry(out, &role_ports, row, row->endpoint_version);
        others--;
    }
    codec_section_end(out, place);
    place = codec_section(out, SECTION_ROLE_PORTS);
    wire_put_raw(out, buf_bytes(&role_ports));
    codec_section_end(out, place);
    buf_deinit(&role_ports);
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

/* Each entry completes the endpoint of the same version. */
bool
endpoints_take_role_ports(struct members *members, struct bytes body)
{
    struct wire_reader reader = wire_reader(body);

    while (!wire_is_done(&reader)) {
        uint64_t number = wire_varint(&reader);
        uint64_t version = wire_varint(&reader);
        uint16_t port = wire_u16(&reader);
        struct member *member;

        if (reader.is_bad || number >= RING_NUMBERS) return false;
        member = members->by_number[number];
        if (member != NULL && member != members->self &&
            version == member->endpoint_version)
            member->endpoint.role_port = port;
    }
    return true;
}
