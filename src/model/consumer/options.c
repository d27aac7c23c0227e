/* See options.h. */
#include "model/consumer/options.h"

#include "wire/resp/resp.h"

void options_reply(struct resp_writer *w, str options)
{
    size_t count = 0;
    str option;

    for (struct reader r = reader_of(options); options_next(&r, &option);) count++;
    resp_array(w, count);
    for (struct reader r = reader_of(options); options_next(&r, &option);) resp_bulk(w, option);
}
