#include "replica/set/sessions.h"

#include "base/memory.h"

/* Return the place of the first session whose id is not below `id`. */
static size_t
place_of(const struct set_sessions *sessions, uint32_t id)
{
    size_t low = 0, high = sessions->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (sessions->all[middle].id < id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct set_session *
find(const struct set_sessions *sessions, uint32_t id)
{
    size_t at = place_of(sessions, id);

    return at < sessions->count && sessions->all[at].id == id
               ? &sessions->all[at]
               : NULL;
}

static struct set_session *
find_or_add(struct set_sessions *sessions, uint32_t id)
{
    struct set_session *session = find(sessions, id);
    size_t at;

    if (session != NULL) return session;
    at = place_of(sessions, id);
    sessions->all =
        mem_must_array(sessions->all, sessions->count + 1, sizeof(*session));
    session = &sessions->all[at];
    memmove(session + 1, session, (sessions->count++ - at) * sizeof(*session));
    *session = (struct set_session){.id = id};
    return session;
}

/* The last request whose reply has been freed. */
static uint64_t
released(const struct set_session *session)
{
    return session->executed - session->replies.count;
}

void
set_sessions_clear(struct set_sessions *sessions)
{
    for (size_t i = 0; i < sessions->count; i++)
        byte_queue_clear(&sessions->all[i].replies);
    mem_free(sessions->all);
    *sessions = (struct set_sessions){0};
}

void
set_sessions_record(struct set_sessions *sessions,
                    const struct set_entry *entry)
{
    const struct rset_request *request = &entry->request;
    struct set_session *session;

    if (entry->kind != SET_ENTRY_REQUEST && entry->kind != SET_ENTRY_RELEASE)
        return;
    session = find_or_add(sessions, request->session);
    if (request->run < session->run) return;
    sessions->reply_bytes -= session->replies.bytes;
    if (request->run > session->run) {
        byte_queue_clear(&session->replies);
        *session = (struct set_session){.id = session->id, .run = request->run};
    }
    while (session->replies.count > 0 && released(session) < request->answered)
        byte_queue_pop(&session->replies);
    if (entry->kind == SET_ENTRY_REQUEST && request->sequence > 0) {
        if (request->sequence != session->executed + 1)
            byte_queue_clear(&session->replies);
        session->executed = request->sequence;
        byte_queue_push(&session->replies, entry->position.index, entry->reply,
                        bytes_of(NULL, 0));
    }
    sessions->reply_bytes += session->replies.bytes;
}

enum rset_admission
set_sessions_admit(const struct set_sessions *sessions,
                   const struct rset_request *request, size_t replies_max,
                   struct bytes *reply, uint64_t *index)
{
    static const struct set_session unknown;
    const struct set_session *session = find(sessions, request->session);

    if (session == NULL || session->run < request->run) session = &unknown;
    if (request->run < session->run || request->sequence <= released(session) ||
        request->since < sessions->mixed_tenure)
        return RSET_UNCERTAIN;
    if (request->sequence <= session->executed) {
        size_t at = request->sequence - released(session) - 1;

        *reply = byte_queue_get(&session->replies, at);
        *index = byte_queue_at(&session->replies, at)->tag;
        return RSET_DUPLICATE;
    }
    if (request->sequence != max_u64(session->executed, request->answered) + 1)
        return RSET_REFUSED;
    /* Over budget, a session continues once it has seen all of its replies. */
    if (session->replies.bytes > replies_max &&
        request->answered < session->executed)
        return RSET_REFUSED;
    return RSET_EXECUTE;
}

void
set_sessions_write(const struct set_sessions *sessions, struct buf *out)
{
    wire_put_varint(out, sessions->mixed_tenure);
    for (size_t i = 0; i < sessions->count; i++) {
        const struct set_session *session = &sessions->all[i];

        wire_put_varint(out, session->id);
        wire_put_varint(out, session->run);
        wire_put_varint(out, session->executed);
        wire_put_varint(out, session->replies.count);
        for (size_t j = 0; j < session->replies.count; j++) {
            wire_put_varint(out, byte_queue_at(&session->replies, j)->tag);
            wire_put_bytes(out, byte_queue_get(&session->replies, j));
        }
    }
}

static bool
read_session(struct set_sessions *sessions, struct wire_reader *in)
{
    uint64_t id = wire_varint(in), count;
    struct set_session *session;

    if (id > UINT32_MAX || place_of(sessions, (uint32_t)id) < sessions->count)
        return false;
    session = find_or_add(sessions, (uint32_t)id);
    session->run = wire_varint(in);
    session->executed = wire_varint(in);
    count = wire_varint(in);
    if (count > session->executed) return false;
    while (session->replies.count < count && !in->is_bad) {
        uint64_t index = wire_varint(in);

        byte_queue_push(&session->replies, index, wire_bytes(in),
                        bytes_of(NULL, 0));
    }
    sessions->reply_bytes += session->replies.bytes;
    return !in->is_bad;
}

bool
set_sessions_read(struct set_sessions *sessions, struct bytes bytes)
{
    struct wire_reader in = wire_reader(bytes);
    struct set_sessions read = {.mixed_tenure = wire_varint(&in)};

    while (!wire_is_done(&in)) {
        if (!read_session(&read, &in)) {
            set_sessions_clear(&read);
            return false;
        }
    }
    set_sessions_clear(sessions);
    *sessions = read;
    return true;
}
