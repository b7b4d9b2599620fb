/*
 * A definition: as its stored encoding, and as FT.CREATE's arguments, one on
 * each line. A valid one must survive its encoding, and read any document.
 */
#include "redis/command/search/search_reply.h"
#include "support/documents.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void
read_document(const struct schema *schema)
{
    struct sample sample;
    uint32_t i;

    sample_init(&sample, schema->is_json
                             ? "{\"t\":[\"Red foxes\",true,null],\"n\":[1,2.5],"
                               "\"v\":[1e-7,-7e4],\"o\":{\"t\":\"a,b\"}}"
                             : "t=Red foxes,;n=-1.5;v=AAAABBBB;o=");
    if (sample_read(&sample, schema) == DOCUMENT_OK) {
        struct words words = {0};

        terms_read(&sample.document.terms, &words, schema,
                   sample.document.values, key_of_terms(), NULL);
        words_deinit(&words);
        for (i = 0; i < schema->field_count; i++) {
            const struct schema_field *field = &schema->fields[i];
            struct bytes value = sample.document.values[i];

            if (field->type == SCHEMA_VECTOR && value.data != NULL)
                ASSERT(value.size % schema_vector_bytes(field) == 0 &&
                       document_is_vector(
                           field,
                           bytes_of(value.data, schema_vector_bytes(field))));
        }
    }
    sample_deinit(&sample);
}

static void
check(struct schema *schema)
{
    struct schema *copy;
    struct reply reply;

    if (schema == NULL) return;
    copy = schema_decode(schema->encoding);
    ASSERT(copy != NULL && copy->field_count == schema->field_count &&
           copy->field_count <= SCHEMA_FIELDS_MAX);
    schema_free(schema);
    reply_init(&reply);
    for (reply.proto = 2; reply.proto <= 3; reply.proto++)
        search_reply_info(&reply, BYTES_LIT("name"), copy, 1, 0);
    reply_deinit(&reply);
    read_document(copy);
    schema_free(copy);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct query_error error;
    struct arguments args;
    struct schema *schema;
    bool is_temporary;

    check(schema_decode(bytes_of(data, size)));
    args.count = 0;
    arguments_add(&args, bytes_of(data, size), '\n');
    schema = schema_parse(args.at, args.count, &is_temporary, &error);
    ASSERT((schema == NULL) == ascii_starts_with(bytes_str(error.text), "ERR"));
    check(schema);
    return 0;
}
