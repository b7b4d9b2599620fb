/** When the page is refreshed. */

const POLL_MS = 2000;
const PRESS_MS = 5000; // a release can go unnoticed, as in a context menu

let released = Promise.resolve();

addEventListener("pointerdown", () => {
    released = new Promise(resolve => {
        for (const name of ["pointerup", "pointercancel"]) {
            addEventListener(name, () => setTimeout(resolve), {once: true});
        }
        setTimeout(resolve, PRESS_MS);
    });
});

/** Wait for a click to end. Its target must not move from under the pointer. */
export function afterClick() {
    return released;
}

/**
 * Run the task again and again, with a pause between two runs.
 *
 * @param {() => Promise<void>} task
 * @returns {() => void} It cuts the present or the next pause short.
 */
export function repeat(task) {
    let hurry = () => {};

    (async function run() {
        const hurried = new Promise(resolve => {
            hurry = () => resolve(undefined);
        });

        try {
            await task();
        } finally {
            Promise.race([hurried, new Promise(
                resolve => setTimeout(resolve, POLL_MS))]).then(run);
        }
    })();
    return () => hurry();
}
