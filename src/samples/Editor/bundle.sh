#!/usr/bin/env bash
# Installs the pinned npm packages under obj/client, and builds the page into obj/page.
set -euo pipefail
cd "$(dirname "$0")"
command -v npm >/dev/null || { echo "The page needs Node.js 26 and npm: see https://nodejs.org" >&2; exit 1; }
mkdir -p obj/client obj/page
cp client/*.js* obj/client
cp client/index.html client/editor.css obj/page
cd obj/client
if ! cmp -s package-lock.json installed.json; then
    npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
    cp package-lock.json installed.json
fi
node_modules/.bin/esbuild editor.js --bundle --minify --format=esm --log-level=warning --outdir=../page
