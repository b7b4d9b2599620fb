/*
 * stream_idempotence.h - the options IDMP and IDMPAUTO of XADD.
 */
#ifndef REDIS_COMMAND_DATA_STREAM_IDEMPOTENCE_H
#define REDIS_COMMAND_DATA_STREAM_IDEMPOTENCE_H

#include "redis/command/command.h"
#include "storage/types/stream_producer.h"

/* Zeroed memory stands for an XADD without these options. */
struct idempotence {
    bool is_on, is_auto;
    struct stream_message message;
    struct stream_producers producers;
    char digest[8]; /* the message's name, with is_auto */
};

/* Return true if argument `at` is one of the options and has its values. */
bool idempotence_is_option(const struct cmd_call *call, uint32_t at);
/* Parse it and move *at past it, or reply with an error and return false. */
bool idempotence_parse(struct cmd_call *call, uint32_t *at,
                       struct idempotence *idempotence);
/* If the stream has had the message, count a duplicate and return true. Its
 * entry's ID is then in idempotence->message. */
bool idempotence_is_duplicate(struct cmd_call *call, struct stream *stream,
                              struct stream_words entry,
                              struct idempotence *idempotence);
/* Otherwise remember the message, once its entry has been added. */
void idempotence_record(struct cmd_call *call, struct stream *stream,
                        struct stream_id id, struct idempotence *idempotence);

#endif
