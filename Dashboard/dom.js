// Describes elements as plain objects, and updates the document to match them. Updating in place keeps the focus, the
// selection and the scroll position. Strings only ever become text nodes or attribute values, never markup.

const SVG = 'http://www.w3.org/2000/svg';

/** Describes an element: `h('a.button', {href}, 'Logs')`. The attributes are optional. Empty children are skipped. */
export function h(selector, ...rest) {
  const [tag, ...classes] = selector.split('.');
  const hasAttributes = rest[0]?.constructor === Object && !rest[0].tag;
  const attributes = hasAttributes ? rest.shift() : {};
  const names = [...classes, attributes.class].filter(Boolean).join(' ');
  return { tag, attributes: { ...attributes, class: names || null }, children: rest };
}

/** Makes the children of `parent` match the descriptions. */
export function patch(parent, ...descriptions) {
  let node = parent.firstChild;
  // An empty child keeps its place as an empty text, so that its siblings keep their elements when it appears.
  for (const child of descriptions.flat(Infinity)) {
    const name = child?.tag ?? '#text';
    if (node?.nodeName.toLowerCase() !== name) {
      const created = create(name, parent);
      if (node) node.replaceWith(created); else parent.append(created);
      node = created;
    }
    if (child?.tag) {
      setAttributes(node, child.attributes);
      patch(node, child.children);
    } else {
      const text = child || child === 0 ? String(child) : '';
      if (node.data !== text) node.data = text;
    }
    node = node.nextSibling;
  }
  while (node) {
    const next = node.nextSibling;
    node.remove();
    node = next;
  }
}

function create(name, parent) {
  if (name === '#text') return document.createTextNode('');
  return name === 'svg' || parent.namespaceURI === SVG ? document.createElementNS(SVG, name) : document.createElement(name);
}

function setAttributes(element, attributes) {
  const previous = element.described ?? {};
  element.described = attributes;
  for (const name of Object.keys({ ...previous, ...attributes })) {
    const value = attributes[name];
    if (value === previous[name]) continue;
    if (name.startsWith('on') || ['checked', 'selected', 'value'].includes(name)) {
      element[name] = value;
    } else if (name === 'style') {
      // The Content Security Policy forbids the attribute, but not the property.
      element.style.cssText = value ?? '';
    } else if (value == null || value === false) {
      element.removeAttribute(name);
    } else {
      element.setAttribute(name, value === true ? '' : value);
    }
  }
}
