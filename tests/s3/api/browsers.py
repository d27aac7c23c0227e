"""What browsers do: CORS and form uploads."""
from lib.report import expect
from lib.s3 import KIB, data, names, refused, same, verify


def post_form(cluster, box, fields, body):
    parts = [(f'name="{name}"', value.encode()) for name, value in fields.items()]
    parts.append(('name="file"; filename="photo.jpg"', body))
    form = b"".join(b"--edge\r\nContent-Disposition: form-data; %s\r\n\r\n%s\r\n" % (head.encode(),
                                                                                     value)
                    for head, value in parts) + b"--edge--\r\n"
    return cluster.raw("POST", f"/{box}", form,
                       {"Content-Type": "multipart/form-data; boundary=edge"},
                       signed=False)


def cors(cluster, s3, box):
    def preflight(origin, method):
        return cluster.raw("OPTIONS", f"/{box}/k", signed=False, headers={
            "Origin": origin, "Access-Control-Request-Method": method,
            "Access-Control-Request-Headers": "x-amz-meta-a"})

    rules = [{"AllowedOrigins": ["https://*.example.com"], "AllowedMethods": ["GET", "PUT"],
              "AllowedHeaders": ["x-amz-*"], "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 60}]
    same(preflight("https://a.example.com", "PUT").status, 403)
    s3.put_bucket_cors(Bucket=box, CORSConfiguration={"CORSRules": rules})
    same(s3.get_bucket_cors(Bucket=box)["CORSRules"], rules)
    reply = preflight("https://a.example.com", "PUT")
    same((reply.status, reply.headers["Access-Control-Allow-Origin"]),
         (200, "https://a.example.com"))
    same(preflight("https://example.org", "PUT").status, 403)
    same(preflight("https://a.example.com", "DELETE").status, 403)
    reply = cluster.raw("GET", f"/{box}/k", headers={"Origin": "https://a.example.com"})
    same((reply.status, reply.headers["Access-Control-Expose-Headers"]), (404, "ETag"))
    s3.delete_bucket_cors(Bucket=box)
    with refused("NoSuchCORSConfiguration"):
        s3.get_bucket_cors(Bucket=box)


def forms(cluster, s3, box):
    for version, size in (("s3", 100), ("s3v4", 300 * KIB)):
        fields = cluster.s3(signature_version=version).generate_presigned_post(
            box, version + "/${filename}", {"Content-Type": "image/jpeg"},
            [{"Content-Type": "image/jpeg"}, ["content-length-range", 10, size]])["fields"]
        for changed, body in [({"key": "elsewhere"}, data(size)),
                              ({"x-amz-meta-a": "1"}, data(size)),
                              ({}, data(size + 1)), ({}, data(9))]:
            reply = post_form(cluster, box, fields | changed, body)
            expect(reply.status in (400, 403), f"{changed} and {len(body)} bytes: {reply.status}")
        same(names(s3, box, Prefix=version + "/"), [])
        reply = post_form(cluster, box, fields, data(size))
        same(reply.status, 204, reply.body)
        verify(s3, box, {f"{version}/photo.jpg": data(size)})


def file_names(cluster, s3, box):
    fields = s3.generate_presigned_post(box, "photo.jpg", {"x-amz-meta-name": "${filename}"},
                                        [["starts-with", "$x-amz-meta-name", "pho"]])["fields"]
    same(post_form(cluster, box, fields | {"key": "a${filename}"}, b"1").status, 403)
    same(post_form(cluster, box, fields | {"key": "${filename}"}, b"1").status, 204)
    same(s3.head_object(Bucket=box, Key="photo.jpg")["Metadata"], {"name": "photo.jpg"})


CASES = [("a policy applies to fields with the file's name in them", file_names),
         ("CORS rules decide preflights and responses", cors),
         ("a form upload obeys its policy", forms)]
