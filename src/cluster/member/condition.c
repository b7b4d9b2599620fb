/*
 * A member sends only its own condition. A node that needs a recent one starts
 * an exchange.
 */
#include "cluster/member/inside.h"

void
members_set_report(struct members *members,
                   const struct sickness_report *report)
{
    members->self->condition.report = *report;
    members->self->condition.heard_ms = members->now_ms;
}

struct member_condition
members_condition(const struct members *members, uint32_t number)
{
    const struct member *member = members->by_number[number];
    struct member_condition condition = {.cause = SICK_NONE};

    if (member == NULL || !rows_is_live(member)) return condition;
    condition = member->condition;
    if (!member->facts.is_on_probation) condition.cause = SICK_NONE;
    return condition;
}

void
condition_put(const struct members *members, struct buf *out)
{
    const struct member_condition *own = &members->self->condition;
    size_t place;

    if (own->heard_ms == 0) return;
    place = codec_section(out, SECTION_CONDITION);
    wire_put_u8(out, (uint8_t)own->cause);
    wire_put_u8(out, (uint8_t)own->report.paused_percent);
    wire_put_u32(out, own->report.quota_cores);
    wire_put_u32(out, own->report.trip_ms);
    wire_put_varint(out, own->report.capacity_bytes);
    for (uint32_t i = 0; i < SICKNESS_LAGGARDS; i++)
        wire_put_varint(out, own->report.laggards[i]);
    if (own->report.limit_bytes > 0) {
        wire_put_varint(out, own->report.limit_bytes);
        wire_put_varint(out, own->report.room_bytes);
    }
    codec_section_end(out, place);
}

/* A later release may add causes and fields. */
bool
condition_take(struct members *members, const struct node_id *from,
               struct bytes body)
{
    struct member_condition condition = {.heard_ms = members->now_ms};
    struct member *member = rows_find(members, from);
    struct wire_reader reader = wire_reader(body);
    uint8_t cause = wire_u8(&reader);

    if (cause < SICK_CAUSES) condition.cause = (enum sickness_cause)cause;
    condition.report.paused_percent = wire_u8(&reader);
    condition.report.quota_cores = wire_u32(&reader);
    condition.report.trip_ms = wire_u32(&reader);
    condition.report.capacity_bytes = wire_varint(&reader);
    for (uint32_t i = 0; i < SICKNESS_LAGGARDS; i++)
        condition.report.laggards[i] = (uint16_t)wire_varint(&reader);
    if (!wire_is_done(&reader)) {
        condition.report.limit_bytes = wire_varint(&reader);
        condition.report.room_bytes = wire_varint(&reader);
    }
    if (reader.is_bad) return false;
    if (member != NULL) member->condition = condition;
    return true;
}
