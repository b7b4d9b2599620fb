/**
 * Update elements in place. Replacing one would drop the focus, a selection or
 * half a click.
 */

/**
 * Two nodes stand for the same thing if this is equal and they are siblings.
 *
 * @param {Node} node
 */
function identityOf(node) {
    const key = node instanceof Element ? node.getAttribute("data-key") : null;

    return `${node.nodeName} ${key}`;
}

/** @param {Node} node */
function isInUse(node) {
    return node.contains(document.activeElement) ||
        Boolean(getSelection()?.containsNode(node, true));
}

/**
 * @param {Element} old
 * @param {Element} wanted
 */
function patchAttributes(old, wanted) {
    for (const name of old.getAttributeNames()) {
        if (!wanted.hasAttribute(name)) old.removeAttribute(name);
    }
    for (const {name, value} of wanted.attributes) {
        if (old.getAttribute(name) === value) continue;
        // The Content-Security-Policy forbids setting this one as an attribute.
        if (name === "style") /** @type {any} */ (old).style.cssText = value;
        else old.setAttribute(name, value);
    }
}

/**
 * @param {Node} old
 * @param {Node} wanted
 */
function patch(old, wanted) {
    if (old.isEqualNode(wanted)) return;
    if (old instanceof Element && wanted instanceof Element) {
        patchAttributes(old, wanted);
        patchChildren(old, [...wanted.childNodes]);
    } else {
        old.nodeValue = wanted.nodeValue;
    }
}

/**
 * Moving a node also drops its focus, so the others move around one in use.
 *
 * @param {Element} parent
 * @param {Node[]} children These include all present ones.
 */
function arrange(parent, children) {
    let next = parent.firstChild;

    for (const child of children) {
        const isAhead = next !== null && child.parentNode === parent && Boolean(
            next.compareDocumentPosition(child) &
            Node.DOCUMENT_POSITION_FOLLOWING);

        if (child === next || (isAhead && isInUse(child))) {
            next = child.nextSibling;
        } else {
            parent.insertBefore(child, next);
        }
    }
}

/**
 * Make the parent's children equal to the wanted nodes, which are used up.
 *
 * @param {Element} parent
 * @param {Node[]} wanted
 */
export function patchChildren(parent, wanted) {
    /** @type {Map<string, ChildNode[]>} */
    const unused = new Map();

    for (const old of parent.childNodes) {
        const identity = identityOf(old);

        unused.set(identity, [...unused.get(identity) || [], old]);
    }
    const children = wanted.map(node => {
        const old = unused.get(identityOf(node))?.shift();

        if (old) patch(old, node);
        return old || node;
    });

    for (const old of [...unused.values()].flat()) old.remove();
    arrange(parent, children);
}
