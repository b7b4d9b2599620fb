/*
 * A reply has only the streams with entries: as an array of pairs in RESP2, and
 * as a map in RESP3.
 */
#include "node/services/blocked/stream_replies.h"

#include "base/err.h"
#include "redis/resp/count.h"

#include <stdlib.h>

struct piece {
    size_t key, at, size;
};

void
stream_replies_deinit(struct stream_replies *replies)
{
    buf_deinit(&replies->text);
    buf_deinit(&replies->pieces);
    replies->count = 0;
}

static void
drop_line(struct bytes *text)
{
    const char *end = memchr(text->data, '\n', text->size);
    size_t size = end != NULL ? (size_t)(end + 1 - text->data) : text->size;

    *text = bytes_of(text->data + size, text->size - size);
}

/* Remove one stream from the reply. Return false if it is malformed. */
static bool
take_stream(struct bytes *reply, struct bytes *name)
{
    if (reply->data[0] == '*') drop_line(reply);
    *name = *reply;
    if (!resp_skip(reply)) return false;
    name->size -= reply->size + 2;
    drop_line(name);
    return resp_skip(reply);
}

bool
stream_replies_add(struct stream_replies *replies,
                   const struct saved_call *command,
                   const struct listing_group *group, struct bytes reply)
{
    const struct bytes *names = command->args + command->first_key;

    drop_line(&reply);
    for (uint32_t i = 0; reply.size > 0; i++) {
        struct bytes stream = reply, name;
        struct piece piece;

        if (!take_stream(&reply, &name)) return false;
        while (i < group->count && !bytes_equal(names[group->keys[i]], name))
            i++;
        if (i == group->count) return false;
        piece = (struct piece){group->keys[i], replies->text.used,
                               stream.size - reply.size};
        if (buf_add(&replies->text, stream.data, piece.size) != ERR_OK ||
            buf_add(&replies->pieces, &piece, sizeof(piece)) != ERR_OK)
            return false;
        replies->count++;
    }
    return true;
}

static int
compare_pieces(const void *one, const void *other)
{
    const struct piece *a = one, *b = other;

    return (a->key > b->key) - (a->key < b->key);
}

void
stream_replies_join(struct stream_replies *replies, struct reply *reply)
{
    struct piece *pieces = (void *)replies->pieces.data;

    qsort(pieces, replies->count, sizeof(*pieces), compare_pieces);
    (reply->proto == 2 ? reply_array : reply_map)(reply, replies->count);
    for (uint32_t i = 0; i < replies->count; i++) {
        reply_raw(reply,
                  bytes_of(replies->text.data + pieces[i].at, pieces[i].size));
    }
}
