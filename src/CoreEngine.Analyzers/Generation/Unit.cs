using System.Collections.Generic;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>One type that is being completed, and the errors found in it.</summary>
internal sealed class Unit(INamedTypeSymbol type, Compilation compilation)
{
    internal const string IfMoved =
        "If this replicated class already ran with 0.6.0, set FollowsJsonAttributes = false instead.";

    internal static readonly DiagnosticDescriptor NotStorable =
        Error("CE1020", "A type cannot be stored whole", "'{0}' cannot be stored, because {1}");

    private static readonly DiagnosticDescriptor Suspected = Suppressible(NotStorable);

    private static readonly DiagnosticDescriptor Malformed =
        Error("CE1021", "A replicated class is declared wrongly", "'{0}' {1}");

    private static readonly ConditionalWeakTable<Compilation, Compilation> Widened = new();

    internal INamedTypeSymbol Type => type;

    internal Project Project { get; } = new(compilation, options: null);

    internal List<Diagnostic> Errors { get; } = [];

    /// <summary>The project's member whose type is being written. It gets the first error in a library's type.
    /// </summary>
    internal ISymbol Site { get; set; } = type;

    internal bool KeepsJsonFormat { get; } = type.Attribute("Replicated").Argument("KeepsJsonFormat").Value is true;

    internal bool? FollowsJsonAttributes { get; } =
        type.Attribute("Replicated").Argument("FollowsJsonAttributes").Value as bool?;

    internal bool RestoresCopies { get; } = type.Attribute("Replicated").Argument("RestoresCopies").Value is true;

    /// <summary>The method that turns stored bytes into JSON, as an expression.</summary>
    internal string Reads => field ??= Conversion("ReadsWith", "System.ReadOnlySpan<byte>, System.Type");

    internal string Writes => field ??= Conversion("WritesCommandsWith", "System.ReadOnlySpan<byte>");

    /// <summary>Binds a type again, because by default the compiler does not load other assemblies' private fields.
    /// </summary>
    internal static Unit Of(Compilation source, SyntaxNode declaration, CancellationToken token)
    {
        Compilation all = Widened.GetValue(
            source, static it => it.WithOptions(it.Options.WithMetadataImportOptions(MetadataImportOptions.All)));
        SemanticModel model = all.GetSemanticModel(declaration.SyntaxTree);
        return new((INamedTypeSymbol)model.GetDeclaredSymbol(declaration, token)!, all);
    }

    internal bool CanUse(ISymbol symbol) =>
        compilation.IsSymbolAccessibleWithin(symbol, type) && symbol is not INamedTypeSymbol { IsFileLocal: true };

    /// <returns>An expression that stands in for the missing code, so that no other error follows.</returns>
    internal string CannotStore(ISymbol member, string reason)
    {
        Report(NotStorable, member, reason);
        return "null";
    }

    /// <summary>The same for <see cref="Site"/>, which needs only one such error.</summary>
    internal string CannotStoreSite(string reason) =>
        Errors.Exists(it => Site.Locations.Contains(it.Location)) ? "null" : CannotStore(Site, reason);

    /// <summary>An error that can be suppressed, because the generated code is right without a remedy.</summary>
    internal void Suspect(ISymbol member, string reason) => Report(Suspected, member, reason);

    internal bool Require(bool holds, ISymbol symbol, string rule)
    {
        if (!holds)
        {
            Report(Malformed, symbol, rule);
        }

        return holds;
    }

    /// <summary>Reports a rule that the type breaks at one expression.</summary>
    internal void Refuse(Location at, string rule) => Errors.Add(Diagnostic.Create(Malformed, at, type.Name, rule));

    /// <summary>Whether to follow an attribute that a JSON context followed and a class of 0.6.0 did not. Their bytes
    /// differ, and only the user knows which of them wrote the commands that may be retried.</summary>
    internal bool Follows(ISymbol member, string attribute) => FollowsJsonAttributes ?? Require(
        false,
        member,
        $"has [{attribute}]. Set FollowsJsonAttributes = true in [Replicated], to write what the JSON context wrote. "
        + IfMoved);

    internal void RequireDistinct(IEnumerable<(string Name, ISymbol Symbol)> stored)
    {
        HashSet<string> seen = ["$type"];
        foreach ((string name, ISymbol symbol) in stored)
        {
            _ = Require(seen.Add(name), symbol, $"would be stored as '{name}', which is taken. Add [StoredAs].");
        }
    }

    private static DiagnosticDescriptor Error(string id, string title, string message) => new(
        id, title, message, "CoreEngine", DiagnosticSeverity.Error, isEnabledByDefault: true,
        customTags: WellKnownDiagnosticTags.NotConfigurable);

    /// <summary>The compiler lets code suppress only what is a warning by default.</summary>
    private static DiagnosticDescriptor Suppressible(DiagnosticDescriptor rule) => new(
        rule.Id, rule.Title, rule.MessageFormat, rule.Category, DiagnosticSeverity.Warning, isEnabledByDefault: true);

    private string Conversion(string setting, string parameters) =>
        type.Attribute("Replicated").Argument(setting).Value is string name && Require(
            type.GetMembers(name).OfType<IMethodSymbol>().Any(it => it is { IsStatic: true, Arity: 0 }
                && it.ReturnType.ToDisplayString() is "System.ReadOnlySpan<byte>"
                && Code.List(it.Parameters.Select(static each => each.Type.ToDisplayString())) == parameters),
            type,
            $"needs the method that {setting} names: static System.ReadOnlySpan<byte> {name}({parameters}).")
            ? $"{Code.Of(type)}.@{name}"
            : "null";

    private void Report(DiagnosticDescriptor rule, ISymbol symbol, string text)
    {
        Location at = symbol.Locations.Concat(Site.Locations).Concat(type.Locations)
            .First(it => it.IsInSource && Project.Trees.Contains(it.SourceTree));
        if (Project.Declares(symbol) || !Errors.Exists(it => it.Location == at))
        {
            Errors.Add(Diagnostic.Create(
                rule, at, DiagnosticSeverity.Error, additionalLocations: null, properties: null, Code.LabelOf(symbol),
                text));
        }
    }
}
