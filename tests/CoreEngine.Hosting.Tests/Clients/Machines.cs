using System.Collections.Generic;

namespace CoreEngine.Hosting.Tests.Clients;

[Replicated(Deterministic = true)]
internal sealed partial class Notes
{
    private readonly SortedDictionary<string, string> _texts = [];

    [Command]
    public string Append(string key, string text) => text is "!"
        ? throw new CommandRejectedException("No shouting.")
        : _texts[key] = _texts.GetValueOrDefault(key) + text;

    [Command]
    public void Clear() => _texts.Clear();

    [Query]
    public string? Find(string key) => _texts.GetValueOrDefault(key);

    [Query]
    public string Require(string key) => _texts[key];

    [Query]
    public string Padding(int length) => _texts.Count + new string('x', length);
}

/// <summary>The next release of <see cref="Notes"/>.</summary>
[Replicated(Deterministic = true)]
internal sealed partial class NewNotes
{
    private readonly SortedDictionary<string, string> _texts = [];

    [Command]
    public string Append(string key, string text, bool isUpper = false) =>
        _texts[key] = _texts.GetValueOrDefault(key) + (isUpper ? text.ToUpperInvariant() : text);

    [Command]
    public void Clear() => _texts.Clear();

    [Command]
    public void Drop(string key) => _texts.Remove(key);

    [Query]
    public string? Find(string key, bool isUpper = false) =>
        isUpper ? _texts.GetValueOrDefault(key)?.ToUpperInvariant() : _texts.GetValueOrDefault(key);
}
