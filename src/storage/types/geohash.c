#include "storage/types/geohash.h"

#include "base/compare.h"

#include <math.h>
#include <stdlib.h>

#define PI 3.14159265358979323846
#define EARTH_RADIUS_M 6372797.560856
#define LATITUDE_MAX 85.05112878

enum {
    STEPS = 1 << 26, /* per axis; the upper edge itself is step STEPS */
    CELLS_PER_AXIS = 4,
};

/* ---- encoding ---- */

/* Move bit i to bit 2i. */
static uint64_t
spread(uint64_t bits)
{
    bits = (bits | bits << 16) & 0x0000ffff0000ffffu;
    bits = (bits | bits << 8) & 0x00ff00ff00ff00ffu;
    bits = (bits | bits << 4) & 0x0f0f0f0f0f0f0f0fu;
    bits = (bits | bits << 2) & 0x3333333333333333u;
    return (bits | bits << 1) & 0x5555555555555555u;
}

/* Move bit 2i to bit i. */
static uint32_t
squeeze(uint64_t bits)
{
    bits &= 0x5555555555555555u;
    bits = (bits | bits >> 1) & 0x3333333333333333u;
    bits = (bits | bits >> 2) & 0x0f0f0f0f0f0f0f0fu;
    bits = (bits | bits >> 4) & 0x00ff00ff00ff00ffu;
    bits = (bits | bits >> 8) & 0x0000ffff0000ffffu;
    return (uint32_t)(bits | bits >> 16);
}

static uint64_t
interleave(int64_t x, int64_t y)
{
    return spread((uint64_t)x) << 1 | spread((uint64_t)y);
}

/* The axis runs from -most to most. */
static int64_t
step_of(double degrees, double most)
{
    return (int64_t)floor((degrees + most) / (2 * most) * STEPS);
}

static double
centre_of(uint32_t step, double most)
{
    double low = -most + (double)step / STEPS * (2 * most);
    double high = -most + ((double)step + 1) / STEPS * (2 * most);
    double centre = (low + high) / 2;

    return centre < most ? centre : most;
}

bool
geohash_is_valid(struct geo_point point)
{
    return fabs(point.longitude) <= 180 && fabs(point.latitude) <= LATITUDE_MAX;
}

double
geohash_encode(struct geo_point point)
{
    return (double)interleave(step_of(point.longitude, 180),
                              step_of(point.latitude, LATITUDE_MAX));
}

struct geo_point
geohash_decode(double score)
{
    uint64_t bits = score > 0 && score < 0x1p63 ? (uint64_t)score : 0;

    return (struct geo_point){centre_of(squeeze(bits >> 1), 180),
                              centre_of(squeeze(bits), LATITUDE_MAX)};
}

void
geohash_text(struct geo_point point, char out[GEOHASH_TEXT_BYTES])
{
    static const char alphabet[] = "0123456789bcdefghjkmnpqrstuvwxyz";
    uint64_t bits =
        interleave(step_of(point.longitude, 180), step_of(point.latitude, 90));
    int i;

    for (i = 0; i < 10; i++)
        out[i] = alphabet[bits >> (47 - 5 * i) & 31];
    out[10] = '0'; /* 52 bits do not fill it */
}

/* ---- distances ---- */

static double
radians(double degrees)
{
    return degrees * (PI / 180);
}

static double
meridian_distance_m(struct geo_point a, struct geo_point b)
{
    return EARTH_RADIUS_M * fabs(radians(b.latitude) - radians(a.latitude));
}

double
geohash_unit_m(struct bytes name)
{
    static const struct {
        const char *name;
        double metres;
    } units[] = {{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}};

    for (size_t i = 0; i < ARRAY_LEN(units); i++)
        if (bytes_is_nocase(name, units[i].name)) return units[i].metres;
    return 0;
}

/* The haversine formula. */
double
geohash_distance_m(struct geo_point a, struct geo_point b)
{
    double from = radians(a.latitude), to = radians(b.latitude);
    double east = sin((radians(b.longitude) - radians(a.longitude)) / 2);
    double north = sin((to - from) / 2), sum;

    if (east == 0) return meridian_distance_m(a, b);
    sum = north * north + cos(from) * cos(to) * east * east;
    return 2 * EARTH_RADIUS_M * asin(sum < 1 ? sqrt(sum) : 1);
}

struct geo_area
geohash_polygon(const struct geo_point *vertices, uint32_t count)
{
    double x = 0, y = 0, z = 0;
    uint32_t i;

    for (i = 0; i < count; i++) {
        double east = radians(vertices[i].longitude);
        double north = radians(vertices[i].latitude);

        x += cos(north) * cos(east);
        y += cos(north) * sin(east);
        z += sin(north);
    }
    return (struct geo_area){.centre = {atan2(y, x) * (180 / PI),
                                        atan2(z, hypot(x, y)) * (180 / PI)},
                             .vertices = vertices,
                             .vertex_count = count};
}

/* Count the edges that a ray from the point to the east crosses. */
static bool
is_in_polygon(const struct geo_area *area, struct geo_point point)
{
    struct geo_point from = area->vertices[area->vertex_count - 1];
    bool is_inside = false;
    uint32_t i;

    for (i = 0; i < area->vertex_count; from = area->vertices[i++]) {
        struct geo_point to = area->vertices[i];

        if ((from.latitude > point.latitude) !=
                (to.latitude > point.latitude) &&
            point.longitude <
                to.longitude + (from.longitude - to.longitude) *
                                   (point.latitude - to.latitude) /
                                   (from.latitude - to.latitude))
            is_inside = !is_inside;
    }
    return is_inside;
}

/* A box's width is measured at the latitude of the point. */
bool
geohash_contains(const struct geo_area *area, struct geo_point point,
                 double *distance_m)
{
    struct geo_point beside = {area->centre.longitude, point.latitude};

    if (area->vertex_count > 0 && !is_in_polygon(area, point)) return false;
    if (area->is_box &&
        (meridian_distance_m(point, area->centre) > area->half_height_m ||
         geohash_distance_m(point, beside) > area->half_width_m)) {
        return false;
    }
    *distance_m = geohash_distance_m(area->centre, point);
    return area->is_box || area->vertex_count > 0 ||
           *distance_m <= area->half_width_m;
}

/* ---- covering an area with cells ---- */

struct span { /* steps, inclusive */
    int64_t first, last;
};

/* One more step on each side absorbs rounding. */
static struct span
span_around(double centre, double reach, double most)
{
    return (struct span){step_of(centre - reach, most) - 1,
                         step_of(centre + reach, most) + 1};
}

static struct span
clip(struct span span, int64_t offset)
{
    span.first = span.first + offset > 0 ? span.first + offset : 0;
    span.last = span.last + offset < STEPS ? span.last + offset : STEPS;
    return span;
}

/* Bound the area. `x` may extend past the date line on either side. */
static void
bound(const struct geo_area *area, struct span *x, struct span *y)
{
    double north = fmin(area->half_height_m / EARTH_RADIUS_M, PI) * (180 / PI);
    double polar = fmin(fabs(area->centre.latitude) + north, LATITUDE_MAX);
    double angle = fmin(area->half_width_m / (2 * EARTH_RADIUS_M), PI / 2);
    /* By the haversine formula, the area is widest nearest to a pole. */
    double east = 2 * asin(fmin(sin(angle) / cos(radians(polar)), 1));

    *x = span_around(area->centre.longitude, east * (180 / PI), 180);
    *y = clip(span_around(area->centre.latitude, north, LATITUDE_MAX), 0);
}

static void
bound_polygon(const struct geo_area *area, struct span *x, struct span *y)
{
    struct geo_point low = area->vertices[0], high = low;
    uint32_t i;

    for (i = 1; i < area->vertex_count; i++) {
        struct geo_point vertex = area->vertices[i];

        low = (struct geo_point){fmin(low.longitude, vertex.longitude),
                                 fmin(low.latitude, vertex.latitude)};
        high = (struct geo_point){fmax(high.longitude, vertex.longitude),
                                  fmax(high.latitude, vertex.latitude)};
    }
    *x = span_around((low.longitude + high.longitude) / 2,
                     (high.longitude - low.longitude) / 2, 180);
    *y = clip(span_around((low.latitude + high.latitude) / 2,
                          (high.latitude - low.latitude) / 2, LATITUDE_MAX),
              0);
}

/* Append the cells of 2^shift steps a side that touch the bounds. Return the
 * new count. */
static uint32_t
add_cells(struct span x, struct span y, int shift,
          uint64_t cells[GEOHASH_RANGES_MAX], uint32_t count)
{
    int64_t column, row;

    if (x.first > x.last) return count;
    ASSERT(count + CELLS_PER_AXIS * CELLS_PER_AXIS <= GEOHASH_RANGES_MAX);
    for (column = x.first >> shift; column <= x.last >> shift; column++) {
        for (row = y.first >> shift; row <= y.last >> shift; row++)
            cells[count++] = interleave(column, row);
    }
    return count;
}

uint32_t
geohash_cover(const struct geo_area *area,
              struct score_range ranges[GEOHASH_RANGES_MAX])
{
    uint64_t cells[GEOHASH_RANGES_MAX], extent;
    uint32_t cell_count = 0, count = 0, i;
    int64_t offset;
    struct span x, y;
    int shift = 1;

    if (area->vertex_count > 0) {
        bound_polygon(area, &x, &y);
    } else {
        bound(area, &x, &y);
    }
    extent =
        max_u64((uint64_t)(x.last - x.first), (uint64_t)(y.last - y.first));
    while (extent >> shift >= CELLS_PER_AXIS - 1)
        shift++;
    for (offset = -STEPS; offset <= STEPS; offset += STEPS)
        cell_count = add_cells(clip(x, offset), y, shift, cells, cell_count);
    qsort(cells, cell_count, sizeof(*cells), compare_u64);
    for (i = 0; i < cell_count; i++) {
        double from = (double)(cells[i] << 2 * shift);

        if (count == 0 || from > ranges[count - 1].below)
            ranges[count++].from = from;
        ranges[count - 1].below = (double)((cells[i] + 1) << 2 * shift);
    }
    return count;
}
