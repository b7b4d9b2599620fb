/* The accessors against the stored bits, which logs and peers depend on. */
#include "storage/object/object.h"
#include "support/case.h"

static const struct {
    uint16_t bits;
    uint8_t value_bytes;
    enum object_encoding encoding;
    enum object_location location;
    bool is_readable;
} FORMS[] = {
    {0, 4, ENCODING_PLAIN, LOCATION_MEMORY, true},
    {0, 8, ENCODING_PLAIN, LOCATION_MEMORY, true},
    {1, 8, ENCODING_COUNTER, LOCATION_MEMORY, true},
    {2, 4, ENCODING_PLAIN, LOCATION_DISK, false},
    {2, 8, ENCODING_PLAIN, LOCATION_OTHER_OWNERS, false},
    {3, 8, ENCODING_COMPRESSED, LOCATION_MEMORY, false},
};

CASE(object, stored_bits_give_type_encoding_and_location)
{
    alignas(struct object) char memory[64] = {0};
    struct object *object = (struct object *)(void *)memory;
    const uint32_t size = 1000;
    size_t i;

    memcpy(object->rest, &size, sizeof(size));
    for (i = 0; i < ARRAY_LEN(FORMS); i++) {
        bool is_external = FORMS[i].location != LOCATION_MEMORY;

        object->flags = (uint16_t)(FORMS[i].bits | OBJECT_DB_MASK | OBJECT_RAW);
        object->value_short = FORMS[i].value_bytes;
        cr_expect(object_type(object) == TYPE_STRING, "row %zu", i);
        cr_expect(object_encoding(object) == FORMS[i].encoding, "row %zu", i);
        cr_expect(object_location(object) == FORMS[i].location, "row %zu", i);
        cr_expect(object_is_readable(object) == FORMS[i].is_readable, "row %zu",
                  i);
        cr_expect(object_external_bytes(object) == (is_external ? size : 0),
                  "row %zu", i);
    }
}
