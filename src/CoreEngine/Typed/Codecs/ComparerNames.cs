using System;
using System.Collections.Generic;
using System.Globalization;
using System.Linq;
using System.Text.Json;
using Comparers = (object Keys, object? Values);

namespace CoreEngine.Typed.Codecs;

/// <summary>The stored names of the comparers that one type of collection can have. Thread-safe.</summary>
/// <param name="defaults">Only an immutable dictionary has a comparer for its values.</param>
/// <param name="usual">Gives the comparers of a collection without a <see cref="ComparerMark"/>.</param>
/// <param name="named">The application's comparers. A name that ends in () stands for each instance of a class.</param>
internal sealed class ComparerNames(Comparers defaults, Func<Comparers> usual, (string Name, Func<object> Get)[] named)
{
    internal const string Default = "Default";
    private const string Culture = "Culture:";

    /// <summary>It is not read at once, because the application's static fields may not be set yet.</summary>
    private readonly Lazy<Comparers> _usual = new(usual, System.Threading.LazyThreadSafetyMode.PublicationOnly);

    internal Comparers Usual => _usual.Value;

    internal string? UsualName => field ??= Format(Usual);

    internal IEnumerable<string> Known => named.Select(static it => it.Name);

    internal static bool IsOfFramework(string name) =>
        name is Default or nameof(StringComparer.Ordinal) or nameof(StringComparer.OrdinalIgnoreCase)
        || name.StartsWith(Culture, StringComparison.Ordinal);

    internal static bool AreAlike(object? one, object? other)
    {
        return Equals(Normalize(one), Normalize(other));

        static object? Normalize(object? it) => it == EqualityComparer<string>.Default ? StringComparer.Ordinal : it;
    }

    /// <returns>Null if no reader could find them again.</returns>
    internal string? NameOf(Comparers actual) =>
        ReferenceEquals(actual.Keys, Usual.Keys) && ReferenceEquals(actual.Values, Usual.Values)
            ? UsualName
            : Format(actual);

    /// <exception cref="JsonException">This release has no such comparer.</exception>
    internal Comparers Find(string name) => name == UsualName ? Usual : name.Split('/') switch
    {
        [var keys] => (Find(keys, defaults.Keys), defaults.Values),
        [var keys, var values] when defaults.Values is { } other => (Find(keys, defaults.Keys), Find(values, other)),
        _ => throw Unknown(name),
    };

    internal static JsonException Unknown(string name) => new(
        $"This release has no comparer {JsonText.Quote(name)} for it. If that was renamed, add [StoredAs].");

    private string? Format(Comparers actual) =>
        (NameOf(actual.Keys, defaults.Keys), NameOf(actual.Values, defaults.Values)) switch
        {
            (null, _) or (_, null) => null,
            (var keys, Default) => keys,
            var (keys, values) => $"{keys}/{values}",
        };

    private string? NameOf(object? comparer, object? standard)
    {
        if (AreAlike(comparer, standard))
        {
            return Default;
        }

        var text = comparer as IEqualityComparer<string?>;
        if (StringComparer.IsWellKnownOrdinalComparer(text, out bool ignoresCase))
        {
            return ignoresCase ? nameof(StringComparer.OrdinalIgnoreCase) : nameof(StringComparer.Ordinal);
        }

        if (StringComparer.IsWellKnownCultureAwareComparer(text, out CompareInfo? culture, out CompareOptions options))
        {
            return $"{Culture}{culture.Name}:{options}";
        }

        foreach ((string name, Func<object> get) in named)
        {
            if (name.EndsWith(')') ? get().GetType() == comparer?.GetType() : Equals(get(), comparer))
            {
                return name;
            }
        }

        return null;
    }

    private object Find(string name, object standard) => name switch
    {
        Default => standard,
        nameof(StringComparer.Ordinal) => StringComparer.Ordinal,
        nameof(StringComparer.OrdinalIgnoreCase) => StringComparer.OrdinalIgnoreCase,
        _ when IsOfFramework(name) && name.Split(':') is [_, var culture, var options] =>
            CompareInfo.GetCompareInfo(culture).GetStringComparer(Enum.Parse<CompareOptions>(options)),
        _ => Array.Find(named, it => it.Name == name).Get?.Invoke() ?? throw Unknown(name),
    };
}
