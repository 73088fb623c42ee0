const colors = ["#1d4ed8", "#be185d", "#0f766e", "#7e22ce", "#b45309", "#4d7c0f"];

// Only the name comes from the other page, because a colour ends up in a style attribute.
function userOf(client, state) {
  const name = typeof state.user?.name === "string" ? state.user.name : "Guest";
  const color = colors[client % colors.length];

  // y-codemirror.next redraws a cursor only if its colour differs, so a CSS comment makes that follow the name.
  return { name, color: `${color}/*${encodeURIComponent(name.toWellFormed())}*/`, colorLight: `${color}33` };
}

// Returns a view of the awareness in which every state has a user with a name and a colour.
export function withUsers(awareness) {
  const getStates = () => new Map([...awareness.getStates()].map(([client, state]) =>
    [client, { ...state, user: userOf(client, state) }]));
  return Object.assign(Object.create(awareness), { getStates });
}
