/**
 * The sign-in form. The browser's own prompt cannot say what went wrong, and
 * has no way to change the user.
 */

import {ApiError, currentLogin, get, setLogin} from "./api.js";
import {byId, fill, html} from "./dom.js";
import {visible} from "./format.js";

const dialog = /** @type {HTMLDialogElement} */ (byId("sign-in"));
const user = /** @type {HTMLInputElement} */ (byId("user"));
const password = /** @type {HTMLInputElement} */ (byId("password"));

/** It opens the form. */
export function signInButton(label = "Sign in") {
    return html("button", "link sign-in", label);
}

function showAccount() {
    const login = currentLogin();

    byId("sign-out").hidden = !login;
    byId("sign-in-first").hidden = Boolean(login);
    fill(byId("account"), login ? visible(login.user) : "");
}

export function askForLogin(message = "") {
    fill(byId("sign-in-error"), message);
    if (dialog.open) return;
    user.value = currentLogin()?.user || user.value;
    password.value = "";
    dialog.showModal();
}

/**
 * Stop sending a password that has been changed: each try counts as a failed
 * login on the node.
 */
export function expireLogin() {
    const login = currentLogin();

    if (!login) return;
    askForLogin(`The node no longer accepts the password of ${login.user}.`);
    setLogin(null);
    showAccount();
}

/** @param {ApiError} error */
function explain({status, message}) {
    if (status === 401) return "Wrong user name or password.";
    if (status === 0) return "The node does not answer.";
    return `Cannot show the console to this user: ${message}.`;
}

/** @param {() => void} onSignIn */
export function startSignIn(onSignIn) {
    byId("unencrypted").hidden = isSecureContext;
    showAccount();
    dialog.addEventListener("submit", async event => {
        const login = {user: user.value || "default", password: password.value};

        event.preventDefault();
        fill(byId("sign-in-error"));
        try {
            await get("overview", login);
        } catch (error) {
            if (!(error instanceof ApiError)) throw error;
            fill(byId("sign-in-error"), explain(error));
            password.select();
            return;
        }
        setLogin(login);
        showAccount();
        dialog.close();
        onSignIn();
    });
    dialog.addEventListener("close", () => {
        password.value = "";
    });
    byId("sign-in-cancel").addEventListener("click", () => dialog.close());
    byId("sign-out").addEventListener("click", () => {
        setLogin(null);
        location.reload(); // so that nothing stays of what the user saw
    });
    addEventListener("click", ({target}) => {
        if (target instanceof Element && target.matches("button.sign-in")) {
            askForLogin();
        }
    });
}
