/*
 * Node names, roles and load gauges. Each member versions its own entry with
 * its heartbeat. Others relay entries, so a dead member's name stays known.
 */
#include "cluster/member/inside.h"

enum {
    IS_SPARE = 1,
    HAS_TLS_PORT = 2,
    HAS_CLUSTER_PORT = 4,
    HAS_ZONE = 8,
    DECLINES_SLOTS = 16,
};

void
members_set_profile(struct members *members, struct bytes name, bool is_spare,
                    uint16_t tls_port, uint16_t cluster_port)
{
    struct member_extras *extras = &members->self->extras;

    memset(extras->name, 0, sizeof(extras->name));
    if (name.size > 0)
        memcpy(extras->name, name.data, min_u64(name.size, MEMBER_NAME_MAX));
    extras->is_spare = is_spare;
    extras->tls_port = tls_port;
    extras->cluster_port = cluster_port;
    members->self->extras_version = 1;
}

void
members_set_zone(struct members *members, struct bytes zone)
{
    struct member_extras *extras = &members->self->extras;

    memset(extras->zone, 0, sizeof(extras->zone));
    if (zone.size > 0 && zone.size <= MEMBER_NAME_MAX)
        memcpy(extras->zone, zone.data, zone.size);
}

void
members_set_cluster(struct members *members,
                    const struct member_cluster *cluster)
{
    members->self->extras.cluster = *cluster;
}

void
members_decline_slots(struct members *members, bool declines)
{
    members->self->extras.declines_slots = declines;
}

void
members_set_gauges(struct members *members,
                   const uint64_t gauges[MEMBER_GAUGES])
{
    struct member *self = members->self;

    memcpy(self->extras.gauges, gauges, sizeof(self->extras.gauges));
    self->extras_version = 1;
}

static void
put_cluster(struct buf *out, const struct member *member, uint64_t version)
{
    const struct member_cluster *cluster = &member->extras.cluster;

    if (cluster->port == 0 && cluster->replica_port == 0) return;
    wire_put_varint(out, member->number);
    wire_put_varint(out, version);
    wire_put_bytes(out, bytes_str(cluster->host));
    wire_put_u16(out, cluster->port);
    wire_put_u16(out, cluster->replica_port);
}

static void
put_entry(struct buf *out, struct buf *clusters, const struct member *member,
          uint64_t version)
{
    uint32_t i;

    if (member->extras_version == 0 || !rows_is_live(member)) return;
    wire_put_varint(out, member->number);
    wire_put_varint(out, version);
    wire_put_bytes(out, bytes_str(member->extras.name));
    wire_put_u8(out,
                (member->extras.is_spare ? IS_SPARE : 0) |
                    (member->extras.declines_slots ? DECLINES_SLOTS : 0) |
                    (member->extras.tls_port != 0 ? HAS_TLS_PORT : 0) |
                    (member->extras.cluster_port != 0 ? HAS_CLUSTER_PORT : 0) |
                    (member->extras.zone[0] != '\0' ? HAS_ZONE : 0));
    if (member->extras.tls_port != 0)
        wire_put_u16(out, member->extras.tls_port);
    if (member->extras.cluster_port != 0)
        wire_put_u16(out, member->extras.cluster_port);
    if (member->extras.zone[0] != '\0')
        wire_put_bytes(out, bytes_str(member->extras.zone));
    wire_put_u8(out, MEMBER_GAUGES);
    for (i = 0; i < MEMBER_GAUGES; i++)
        wire_put_varint(out, member->extras.gauges[i]);
    put_cluster(clusters, member, version);
}

void
extras_put(struct members *members, struct buf *out, uint32_t others)
{
    size_t place = codec_section(out, SECTION_EXTRAS);
    struct buf clusters = {0};
    uint32_t i;

    put_entry(out, &clusters, members->self, members->self->pulse->heartbeat);
    for (i = 0; i < members->count && others > 0; i++) {
        const struct member *row =
            members->rows[members->extras_at++ % members->count];

        if (row == members->self || !rows_is_live(row)) continue;
        put_entry(out, &clusters, row, row->extras_version);
        others--;
    }
    codec_section_end(out, place);
    place = codec_section(out, SECTION_CLUSTER);
    wire_put_raw(out, buf_bytes(&clusters));
    codec_section_end(out, place);
    buf_deinit(&clusters);
}

bool
extras_take(struct members *members, struct bytes body)
{
    struct wire_reader reader = wire_reader(body);

    while (!wire_is_done(&reader)) {
        uint64_t number = wire_varint(&reader);
        uint64_t version = wire_varint(&reader);
        struct bytes name = wire_bytes(&reader);
        uint8_t flags = wire_u8(&reader);
        uint16_t tls_port = flags & HAS_TLS_PORT ? wire_u16(&reader) : 0;
        struct member_extras extras = {
            .is_spare = flags & IS_SPARE,
            .declines_slots = flags & DECLINES_SLOTS,
            .tls_port = tls_port,
            .cluster_port = flags & HAS_CLUSTER_PORT ? wire_u16(&reader) : 0};
        struct bytes zone =
            flags & HAS_ZONE ? wire_bytes(&reader) : BYTES_LIT("");
        uint32_t count = wire_u8(&reader), i;
        struct member *member;

        for (i = 0; i < count; i++) {
            uint64_t gauge = wire_varint(&reader);

            if (i < MEMBER_GAUGES) extras.gauges[i] = gauge;
        }
        if (reader.is_bad || number >= RING_NUMBERS || version >= COUNTS_MOST ||
            max_u64(name.size, zone.size) > MEMBER_NAME_MAX)
            return false;
        member = members->by_number[number];
        if (member == NULL || member == members->self ||
            version <= member->extras_version)
            continue;
        if (name.size > 0) memcpy(extras.name, name.data, name.size);
        if (zone.size > 0) memcpy(extras.zone, zone.data, zone.size);
        if (strcmp(extras.name, member->extras.name) != 0 ||
            extras.cluster_port != member->extras.cluster_port)
            saved_soon(members);
        member->extras = extras;
        member->extras_version = version;
    }
    return true;
}

/* An entry completes the extras of the same version. */
bool
extras_take_cluster(struct members *members, struct bytes body)
{
    struct wire_reader reader = wire_reader(body);

    while (!wire_is_done(&reader)) {
        uint64_t number = wire_varint(&reader);
        uint64_t version = wire_varint(&reader);
        struct bytes host = wire_bytes(&reader);
        struct member_cluster cluster = {.port = wire_u16(&reader)};
        struct member *member;

        cluster.replica_port = wire_u16(&reader);
        if (reader.is_bad || number >= RING_NUMBERS ||
            host.size > MEMBER_ADDRESS_MAX)
            return false;
        member = members->by_number[number];
        if (member == NULL || member == members->self ||
            version != member->extras_version)
            continue;
        if (host.size > 0) memcpy(cluster.host, host.data, host.size);
        member->extras.cluster = cluster;
    }
    return true;
}
