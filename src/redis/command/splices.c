#include "redis/command/splices.h"

#include "base/memory.h"
#include "storage/store/compression/compression.h"
#include "storage/store/large_values.h"

struct splice {
    const struct object *object;
    struct bytes unsent;
    /* The offset of its hole in the reply. Once that is cut out, the number of
     * unsent buffered bytes before it. */
    size_t at;
};

/* Return true if nothing but the socket will read, move or drop the reply. */
static bool
goes_to_socket(const struct cmd_call *call)
{
    return call->reply->splices != NULL && call->reply->splices->is_enabled &&
           call->nest == NULL && !call->is_in_exec &&
           call->client->ops == NULL &&
           !(call->client->flags & (CLIENT_REPLY_OFF | CLIENT_REPLY_SKIP));
}

bool
splices_are_likely(const struct cmd_call *call)
{
    uint32_t count;

    return goes_to_socket(call) &&
           (strcmp(call->spec->name, "get") == 0 ||
            strcmp(call->spec->name, "mget") == 0) &&
           large_values_may_pin(call->store, cmd_located_keys(call, &count));
}

bool
splices_reply(struct cmd_call *call, const struct object *object)
{
    struct splices *splices = call->reply->splices;
    struct bytes value = object_value(object);
    size_t at, most = call->guard != NULL ? call->guard->spliced_most : 0;

    if ((call->env->router != NULL && most == 0) || !goes_to_socket(call) ||
        splices->count == SPLICES_MAX || !object_is_plain_string(object) ||
        object == call->env->passing || compression_is_copy(object) ||
        !reply_bulk_hole(call->reply, value.size, &at))
        return false;
    if (most > 0)
        call->reply->most = min_u64(call->reply->most + value.size, most);
    if (splices->all == NULL)
        splices->all = mem_must(SPLICES_MAX * sizeof(*splices->all));
    large_values_pin(call->store, object);
    splices->all[splices->count++] = (struct splice){object, value, at};
    splices->holes++;
    return true;
}

void
splices_cancel(struct cmd_call *call, size_t start)
{
    struct splices *splices = call->reply->splices;

    while (splices != NULL && splices->holes > 0 &&
           splices->all[splices->count - 1].at >= start) {
        large_values_unpin(call->store, splices->all[--splices->count].object);
        splices->holes--;
    }
}

void
splices_cut(struct splices *splices, struct buf *fresh, size_t kept)
{
    size_t cut = 0;

    for (; splices->holes > 0; splices->holes--) {
        struct splice *splice = &splices->all[splices->count - splices->holes];
        size_t from = splice->at + splice->unsent.size;
        size_t end = splices->holes > 1 ? splice[1].at : fresh->used;

        ASSERT(from < end && end <= fresh->used);
        memmove(fresh->data + splice->at - cut, fresh->data + from, end - from);
        splice->at = kept + splice->at - cut;
        cut += splice->unsent.size;
    }
    fresh->used -= cut;
    splices->bytes += cut;
}

uint32_t
splices_weave(const struct splices *splices,
              struct bytes pieces[SPLICES_PIECES_MAX], uint32_t count)
{
    struct bytes buffered[2];
    uint32_t woven = 0, next = 0;
    size_t at = 0;

    ASSERT(count <= ARRAY_LEN(buffered));
    memcpy(buffered, pieces, count * sizeof(*pieces));
    for (uint32_t i = 0; i < count; i++) {
        struct bytes rest = buffered[i];

        while (next < splices->count &&
               splices->all[next].at < at + rest.size) {
            size_t size = splices->all[next].at - at;

            pieces[woven++] = bytes_of(rest.data, size);
            pieces[woven++] = splices->all[next++].unsent;
            rest = bytes_of(rest.data + size, rest.size - size);
            at += size;
        }
        pieces[woven++] = rest;
        at += rest.size;
    }
    return woven;
}

size_t
splices_sent(struct splices *splices, struct store *store, size_t sent)
{
    uint16_t kept = 0;

    ASSERT(splices->holes == 0);
    for (uint32_t i = 0; i < splices->count; i++) {
        struct splice splice = splices->all[i];
        size_t size =
            min_u64(sent - min_u64(sent, splice.at), splice.unsent.size);

        sent -= size;
        splices->bytes -= size;
        if (size == splice.unsent.size) {
            large_values_unpin(store, splice.object);
            continue;
        }
        splice.unsent =
            bytes_of(splice.unsent.data + size, splice.unsent.size - size);
        splice.at -= sent;
        splices->all[kept++] = splice;
    }
    splices->count = kept;
    if (kept == 0) splices_deinit(splices, store);
    return sent;
}

void
splices_deinit(struct splices *splices, struct store *store)
{
    for (uint32_t i = 0; i < splices->count; i++)
        large_values_unpin(store, splices->all[i].object);
    mem_free(splices->all);
    *splices = (struct splices){.is_enabled = splices->is_enabled};
}
