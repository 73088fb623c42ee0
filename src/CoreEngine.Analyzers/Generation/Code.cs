using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Names and values as C# source, and stored names.</summary>
internal static class Code
{
    internal const string Model = "global::CoreEngine.Generated.ReplicatedModel";
    internal const string Generic = "global::System.Collections.Generic";
    internal const string CompilerServices = "global::System.Runtime.CompilerServices";

    internal static readonly SymbolDisplayFormat Format = SymbolDisplayFormat.FullyQualifiedFormat
        .AddMiscellaneousOptions(SymbolDisplayMiscellaneousOptions.IncludeNullableReferenceTypeModifier);

    internal static string Of(ITypeSymbol type) => type.ToDisplayString(Format);

    internal static string Of(bool value) => value ? "true" : "false";

    internal static string Of(string text) => SymbolDisplay.FormatLiteral(text, quote: true);

    internal static string Constant(object? value, ITypeSymbol type) =>
        value is null ? "default" : $"({Of(type.WithoutNullable()!)})({Literal(value)})";

    internal static string List(IEnumerable<string> items) => string.Join(", ", items);

    internal static string Block(string head, IEnumerable<string> lines) =>
        $"{head}\n{{\n    {string.Join("\n", lines).Replace("\n", "\n    ")}\n}}";

    internal static string Capitalized(string name) =>
        name.TrimStart('_') is { Length: > 0 } stem && char.IsLetter(stem[0])
            ? char.ToUpperInvariant(stem[0]) + stem.Substring(1)
            : name;

    internal static string LabelOf(ISymbol symbol) => symbol switch
    {
        ITypeSymbol => symbol.Name,
        IParameterSymbol { ContainingSymbol.Name: not ".ctor" } => $"{symbol.ContainingSymbol.Name}({symbol.Name})",
        _ => symbol.Label(),
    };

    /// <summary>The name that an attribute gives, on any of the symbols that declare one member.</summary>
    internal static string? GivenName(params ISymbol?[] symbols) =>
        (from attribute in (string[])["StoredAs", "JsonPropertyName", "JsonStringEnumMemberName"]
         from symbol in symbols
         select symbol.Attribute(attribute)?.ConstructorArguments.FirstOrDefault().Value)
        .OfType<string>().FirstOrDefault();

    private static string Literal(object value) => value switch
    {
        float single => Literal((double)single),
        double.NaN => "double.NaN",
        double.PositiveInfinity => "double.PositiveInfinity",
        double.NegativeInfinity => "double.NegativeInfinity",
        double number => FormattableString.Invariant($"{number:G17}d"),
        decimal number => FormattableString.Invariant($"{number}m"),
        _ => SymbolDisplay.FormatPrimitive(value, true, false)!,
    };
}
