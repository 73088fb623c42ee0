using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers;

/// <summary>A broken rule. The checks return findings, and their caller chooses the severity.</summary>
internal sealed class Finding(DiagnosticDescriptor rule, Location location, string subject, string detail = "")
{
    /// <summary>Equal for the findings of two state machines that share code.</summary>
    internal (string, Location, string) Key => (rule.Id, location, subject);

    internal Diagnostic ToDiagnostic(DiagnosticSeverity severity) =>
        Diagnostic.Create(rule, location, severity, additionalLocations: null, properties: null, subject, detail);
}
