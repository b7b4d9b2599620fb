#include "storage/types/stream_removal.h"

/* Return the greatest ID that every group has delivered. */
static struct stream_id
delivered_by_all(const struct stream *stream)
{
    struct stream_span groups = stream_groups(stream);
    struct stream_id least = STREAM_ID_MAX;
    struct stream_group group;

    while (stream_group_next(stream, &groups, &group)) {
        if (stream_id_less(group.last_id, least)) least = group.last_id;
    }
    return least;
}

bool
stream_is_referenced(const struct stream *stream, struct stream_id id)
{
    struct stream_span groups = stream_groups(stream);
    struct stream_pending pending;
    struct stream_group group;

    while (stream_group_next(stream, &groups, &group)) {
        if (stream_id_less(group.last_id, id) ||
            stream_pending_find(stream, group.handle, id, &pending))
            return true;
    }
    return false;
}

void
stream_remove_references(struct stream *stream, struct stream_id id)
{
    struct stream_span groups = stream_groups(stream);
    struct stream_pending pending;
    struct stream_group group;

    while (stream_group_next(stream, &groups, &group)) {
        if (stream_pending_find(stream, group.handle, id, &pending))
            stream_pending_remove(stream, &pending);
    }
}

/* Remove the references to the entries up to `last` that still exist. */
static void
remove_references_through(struct stream *stream, struct stream_id last)
{
    struct stream_id first = stream_edge_id(stream, false);
    struct stream_span groups = stream_groups(stream);
    struct stream_pending pending;
    struct stream_group group;
    struct stream_entry entry;

    while (stream_group_next(stream, &groups, &group)) {
        struct stream_span span =
            stream_pending_of_group(stream, group.handle, first);

        while (stream_pending_next(stream, group.handle, &span, &pending) &&
               !stream_id_less(last, pending.id)) {
            if (!stream_find(stream, pending.id, &entry)) continue;
            stream_pending_remove(stream, &pending);
            span.rank--;
        }
    }
}

struct trimming {
    struct stream *stream;
    const struct stream_trim *trim;
    uint64_t length; /* at the start */
    uint64_t removed;
};

static bool
is_surplus(const struct trimming *trimming, struct stream_id id)
{
    const struct stream_trim *trim = trimming->trim;

    return trimming->removed < trimming->length &&
           (trim->limit == 0 || trimming->removed < trim->limit) &&
           (trimming->length - trimming->removed > trim->max_length ||
            stream_id_less(id, trim->min_id));
}

/* Remove the oldest entries in one step, up to the first that must stay. */
static void
trim_front(struct trimming *trimming, enum stream_policy policy)
{
    struct stream *stream = trimming->stream;
    struct stream_id last = STREAM_ID_MIN;
    struct stream_cursor cursor;
    struct stream_entry entry;

    stream_seek(&cursor, stream, STREAM_ID_MIN, STREAM_ID_MAX, false);
    while (stream_next(&cursor, &entry) && is_surplus(trimming, entry.id) &&
           (policy != STREAM_ONLY_ACKNOWLEDGED ||
            !stream_is_referenced(stream, entry.id))) {
        last = entry.id;
        trimming->removed++;
    }
    if (trimming->removed == 0) return;
    if (policy == STREAM_DELETE_REFERENCES)
        remove_references_through(stream, last);
    (void)stream_trim(stream,
                      &(struct stream_trim){.max_length = trimming->length -
                                                          trimming->removed});
}

/* Remove acknowledged entries from between the pending ones. */
static void
trim_between(struct trimming *trimming)
{
    struct stream *stream = trimming->stream;
    struct stream_id last = delivered_by_all(stream);
    struct stream_cursor cursor;
    struct stream_entry entry;

    stream_seek(&cursor, stream, STREAM_ID_MIN, last, false);
    while (!collection_has_failed(stream->elements) &&
           stream_next(&cursor, &entry) && is_surplus(trimming, entry.id)) {
        if (stream_is_referenced(stream, entry.id)) continue;
        (void)stream_trim_entry(stream, entry.id);
        trimming->removed++;
        stream_seek(&cursor, stream, entry.id, last, false);
    }
}

uint64_t
stream_trim_by_policy(struct stream *stream, const struct stream_trim *trim,
                      enum stream_policy policy)
{
    struct trimming trimming = {stream, trim, stream->length, 0};

    if (policy == STREAM_KEEP_REFERENCES) return stream_trim(stream, trim);
    trim_front(&trimming, policy);
    if (policy == STREAM_ONLY_ACKNOWLEDGED) trim_between(&trimming);
    return trimming.removed;
}
