// node provider.mjs PACKAGES PORT CERTIFICATE KEY: an OpenID provider with a new signing key.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";

const [packages, port, certificate, key] = process.argv.slice(2);
const { default: Provider } = await import(`${packages}/node_modules/oidc-provider/lib/index.js`);
const roles = [...Array.from({ length: 200 }, () => randomUUID()), "writer", "operator"];
const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });

const provider = new Provider(`https://127.0.0.1:${port}`, {
  jwks: { keys: [privateKey.export({ format: "jwk" })] },
  clients: [
    { client_id: "shop", client_secret: "secret", grant_types: ["client_credentials"], response_types: [] },
  ],
  extraTokenClaims: () => ({ access: { roles } }),
  ttl: { ClientCredentials: 3600 },
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      defaultResource: () => "urn:quorate",
      getResourceServerInfo: () => ({ scope: "", audience: "quorate", accessTokenFormat: "jwt" }),
    },
  },
});
createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, provider.callback()).listen(
  port,
  "127.0.0.1",
  () => console.log("listening"),
);
