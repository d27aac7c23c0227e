/* The XML of requests and responses. expat parses it. A DTD is refused, so no entity is ever
 * expanded or fetched. Attributes are skipped, and namespaces are not checked. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "wire/s3/errors.h"

/* CompleteMultipartUpload with 10,000 parts is the largest document. */
#define S3_XML_BYTES_MAX    (4 * MIB)
#define S3_XML_ELEMENTS_MAX 65536
#define S3_XML_DEPTH_MAX    8

#define S3_XML_DECLARATION "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"

struct s3_element {
    str name;
    str text; /* untrimmed; empty if the element has children */
    const struct s3_element *children, *next;
};

/* The elements are in the arena. */
MUST_USE enum s3_error s3_xml_parse(str document, struct mem_arena *arena,
                                    const struct s3_element **root);
const struct s3_element *s3_xml_child(const struct s3_element *parent,
                                      const char *name);            /* the first; NULL: none */
str s3_xml_text(const struct s3_element *parent, const char *name); /* `at` is NULL: none */
bool s3_xml_is(const struct s3_element *element, const char *name);

#define S3_EACH_CHILD(child, parent)                                                               \
    for (const struct s3_element *(child) = (parent)->children; (child); (child) = (child)->next)

/* Appends <name>text</name>. XML 1.0 cannot hold control characters. They become character
 * references, as at AWS, and clients that need such names ask for encoding-type=url. */
void s3_xml_put(struct buf *out, const char *name, str text);
void s3_xml_put_number(struct buf *out, const char *name, u64 number);
void s3_xml_put_bool(struct buf *out, const char *name, bool value);
void s3_xml_put_time(struct buf *out, const char *name, i64 seconds);
void s3_xml_put_element(struct buf *out, const struct s3_element *element); /* a parsed one */
void s3_xml_begin(struct buf *out, const char *root); /* the declaration, and the opening tag */
void s3_xml_put_error(struct buf *out, enum s3_error error, str detail, str resource,
                      str request_id);
