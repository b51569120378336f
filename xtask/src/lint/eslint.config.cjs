// The recommended rules of ESLint, for programs of Node.js. NODE_PATH leads to the two packages.

const js = require("@eslint/js");
const globals = require("globals");

module.exports = [js.configs.recommended, { languageOptions: { globals: globals.node } }];
