using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Logs, metrics and traces, which may differ between replicas.</summary>
internal static class Telemetry
{
    private const int LocalsMax = 3;

    internal static bool IsCall(IOperation operation) =>
        operation is IInvocationOperation { TargetMethod: var method }
        && (method.Attribute("LoggerMessage") is not null || method.FullName() is "System.Console.WriteLine"
            || method.IsIn("Microsoft.Extensions.Logging") || method.IsIn("Serilog") || method.IsIn("NLog")
            || method.IsIn("System.Diagnostics.Metrics")
            || method.ContainingType.FullName() is "System.Diagnostics.Debug" or "System.Diagnostics.Trace"
                or "System.Diagnostics.Activity" or "System.Diagnostics.ActivitySource");

    /// <summary>Whether a value only reaches telemetry, such as a stopwatch that times the command.</summary>
    internal static bool IsOnlyUse(IOperation value, int locals = 0)
    {
        if (value.Ancestors().Any(IsCall) || value.Parent is IInvocationOperation { TargetMethod.Name: "Stop" })
        {
            return true;
        }

        ISymbol? local = value.Ancestors().Prepend(value).Select(Operations.StoredIn)
            .FirstOrDefault(static each => each is not null);
        return local is not null && locals < LocalsMax
            && value.Root().UsesOf(local).All(use => use.IsAssigned() || IsOnlyUse(use, locals + 1));
    }
}
