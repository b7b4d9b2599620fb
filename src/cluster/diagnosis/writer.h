/*
 * writer.h - compose a finding about a ring's members, piece by piece.
 *
 * Private to diagnosis/. It keeps names, shares and commands uniform.
 */
#ifndef CLUSTER_DIAGNOSIS_WRITER_H
#define CLUSTER_DIAGNOSIS_WRITER_H

#include "base/buf.h"
#include "cluster/diagnosis/diagnosis.h"

struct writer {
    const struct diagnosis_input *input;
    const struct diagnosis_sink *sink;
    struct buf text, command;
    struct buf nodes; /* of uint32_t */
    size_t summary_size;
};

typedef bool member_test(const struct diagnosis_input *input,
                         const struct diagnosis_member *member);

void writer_say(struct writer *writer, const char *text);
/* A headline quotes the text up to here. */
void writer_end_summary(struct writer *writer);
void writer_concern(struct writer *writer,
                    const struct diagnosis_member *member);
/* Pass on what has been written, and start the next finding. */
void writer_emit(struct writer *writer, enum finding_code code,
                 uint32_t failing, uint32_t slots);
/* A part is never rounded to none or all. */
void writer_say_share(struct writer *writer, uint32_t slots);
void writer_say_separator(struct writer *writer, uint32_t index,
                          uint32_t count);
void writer_say_name(struct writer *writer,
                     const struct diagnosis_member *member);
void writer_add_argument(struct writer *writer,
                         const struct diagnosis_member *member);
uint32_t writer_count_members(const struct diagnosis_input *input,
                              member_test *test);
/* The finding concerns these members. */
void writer_say_names(struct writer *writer, member_test *test);

#endif
