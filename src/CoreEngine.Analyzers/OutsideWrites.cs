using System;
using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Recognizes the library calls whose effect stays if a command fails, and repeats if it runs again.</summary>
internal static class OutsideWrites
{
    private const string FileWrites = "Write Append Create Delete Move Copy Replace OpenWrite Set";
    private const string HttpWrites = "Post Put Patch Delete";

    /// <summary>Types, and how the names of their writing methods begin. A subclass has its base class's row.</summary>
    private static readonly Dictionary<string, string[]> Writers = new (string Type, string Methods)[]
    {
        ("System.IO.File", FileWrites),
        ("System.IO.Directory", FileWrites),
        ("System.IO.FileSystemInfo", FileWrites),
        ("System.Net.Http.HttpClient", HttpWrites),
        ("System.Net.Http.Json.HttpClientJsonExtensions", HttpWrites),
        ("System.Net.Sockets.Socket", "Send"),
        ("System.Net.Sockets.UdpClient", "Send"),
        ("System.Net.Mail.SmtpClient", "Send"),
        ("System.Diagnostics.Process", "Start Kill"),
        ("System.Environment", "SetEnvironmentVariable"),
        ("System.Data.Common.DbCommand", "ExecuteNonQuery"),
        ("Microsoft.EntityFrameworkCore.DbContext", "SaveChanges"),
    }.ToDictionary(static row => row.Type, static row => row.Methods.Split(' '));

    internal static DiagnosticDescriptor? RuleFor(IOperation step) =>
        step is not (IInvocationOperation or IObjectCreationOperation) || step.Symbol() is not { } member ? null
        : Writes(member, step) ? Rules.OutsideWrite
        : Outlives(member, step) || SharesTable(member, step) ? Rules.OutsideWork
        : null;

    private static bool Writes(ISymbol member, IOperation call) => member.FullName() switch
    {
        "System.IO.StreamWriter..ctor" => call.Argument(0)?.Type?.SpecialType is SpecialType.System_String,
        "System.IO.FileStream..ctor" or "System.IO.File.Open" => call.Descendants().Any(static it =>
            it.Symbol() is { ContainingType.Name: "FileMode", Name: not "Open" }
                or { ContainingType.Name: "FileAccess", Name: not "Read" }),
        "System.Net.Http.HttpClient.Send" or "System.Net.Http.HttpClient.SendAsync" => call.Root().Descendants().Any(
            static it => it.Symbol() is { ContainingType.Name: "HttpMethod" } verb && HttpWrites.Contains(verb.Name)),
        _ => member.ContainingType.SelfAndBases().Any(type => Writers.TryGetValue(type.FullName(), out string[]? names)
            && Array.Exists(names, name => member.Name.StartsWith(name, StringComparison.Ordinal))),
    };

    /// <summary>Whether it starts work for which the command does not wait.</summary>
    private static bool Outlives(ISymbol member, IOperation call) => member.FullName() switch
    {
        "System.Threading.Timer..ctor" or "System.Timers.Timer..ctor" or "System.Threading.ThreadPool.QueueUserWorkItem"
            or "System.Threading.ThreadPool.UnsafeQueueUserWorkItem" => true,
        "System.Threading.Thread.Start" =>
            !call.Root().Descendants().Any(static it => it.Symbol().FullName() is "System.Threading.Thread.Join"),
        _ => member is IMethodSymbol { IsAsync: true, ReturnsVoid: true }
            || (call.Type.FullName() is "System.Threading.Tasks.Task" or "System.Threading.Tasks.ValueTask"
                && call.Parent is IExpressionStatementOperation or IAssignmentOperation { Target: IDiscardOperation }),
    };

    /// <summary>A transaction belongs to the thread that runs its command.</summary>
    private static bool SharesTable(ISymbol member, IOperation call) =>
        (member.IsIn("System.Threading") || member.IsIn("System.Linq.ParallelEnumerable"))
        && call.ChildOperations.OfType<IArgumentOperation>().Select(static it => it.Value.WithoutConversions())
            .OfType<IAnonymousFunctionOperation>().Any(static it => it.Descendants().Any(use => use.Type.IsTable()));
}
