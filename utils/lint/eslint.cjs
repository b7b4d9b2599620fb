// The rules for the web console. This is CommonJS, because only require() finds
// the packages in the build folder, through NODE_PATH.
module.exports = [
  require("@eslint/js").configs.recommended,
  {
    languageOptions: { globals: require("globals").browser, ecmaVersion: 2020 },
    plugins: { style: require("@stylistic/eslint-plugin") },
    rules: {
      "eqeqeq": "error",
      "no-eval": "error",
      "no-restricted-properties": [
        "error",
        { property: "innerHTML" },
        { property: "outerHTML" },
        { property: "insertAdjacentHTML" },
      ],
      "no-shadow": "error",
      "no-var": "error",
      "prefer-const": "error",
      "style/max-len": ["error", 80],
      "style/quotes": ["error", "double"],
      "style/semi": "error",
    },
  },
];
