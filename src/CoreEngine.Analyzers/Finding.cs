using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers;

/// <summary>A broken rule. The checks return findings, and their caller reports them.</summary>
internal sealed class Finding(DiagnosticDescriptor rule, Location location, string subject, string detail = "")
{
    /// <summary>The code cannot be right, so it is an error in any state machine.</summary>
    internal bool IsCertain { get; set; }

    /// <summary>Equal for the findings of two state machines that share code.</summary>
    internal (DiagnosticDescriptor, Location, string) Key => (rule, location, subject);

    internal Diagnostic ToDiagnostic(DiagnosticSeverity severity) => Diagnostic.Create(
        rule, location, IsCertain ? DiagnosticSeverity.Error : severity, additionalLocations: null, properties: null,
        subject, detail);
}
