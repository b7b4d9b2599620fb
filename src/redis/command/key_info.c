#include "redis/command/key_info.h"

#include "base/number.h"
#include "storage/store/collections/collection_view.h"

enum { INTSET_MAX = 512, LISTPACK_VALUE_MAX = 64 }; /* Redis's defaults */

struct survey {
    bool has_text, has_long, has_expiry;
};

static bool
survey_element(void *context, const struct element *element)
{
    struct survey *survey = context;
    int64_t ignored;

    survey->has_text |= !number_parse_int(element->name, &ignored);
    survey->has_long |= element->name.size > LISTPACK_VALUE_MAX ||
                        element->value.size > LISTPACK_VALUE_MAX;
    survey->has_expiry |= element->expire_ms != 0;
    return true;
}

static const char *
encoding_of(const struct collection *collection)
{
    enum value_type type = collection_type(collection);
    bool is_small = collection_is_small(collection);
    struct survey survey = {0};

    if (type == TYPE_STREAM) return "stream";
    if (type == TYPE_JSON || type == TYPE_BLOOM) return "raw";
    if (type == TYPE_LIST) return is_small ? "listpack" : "quicklist";
    collection_walk(collection, 0, INTSET_MAX, false, survey_element, &survey);
    if (type == TYPE_SET && !survey.has_text &&
        collection_count(collection) <= INTSET_MAX) {
        return "intset";
    }
    if (is_small && !survey.has_long)
        return type == TYPE_HASH && survey.has_expiry ? "listpackex"
                                                      : "listpack";
    return type == TYPE_ZSET ? "skiplist" : "hashtable";
}

const char *
key_info_encoding(struct store *store, const struct object *object)
{
    struct collection_view view;
    const char *name;

    if (object_type(object) == TYPE_STRING)
        return object_redis_encoding(object);
    if (!object_is_readable(object)) return "listpack";
    name = encoding_of(collection_view_open(&view, store, object));
    collection_view_close(&view);
    return name;
}

size_t
key_info_value_bytes(const struct object *object)
{
    if (!object_is_indirect(object)) return object_value(object).size;
    return collection_payload_bytes(object_indirect(object).collection);
}
