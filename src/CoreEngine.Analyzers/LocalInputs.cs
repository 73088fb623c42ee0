using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace CoreEngine.Analyzers;

/// <summary>Recognizes the library calls whose result depends on the process or the machine.</summary>
internal static class LocalInputs
{
    /// <summary>Members, types and namespaces below System. The most specific entry decides.</summary>
    private static readonly Dictionary<string, DiagnosticDescriptor?> Known = new (DiagnosticDescriptor?, string)[]
    {
        (Rules.Clock, "DateTime.Now DateTime.UtcNow DateTime.Today DateTime.ToLocalTime DateTimeOffset.Now "
            + "DateTimeOffset.UtcNow DateTimeOffset.ToLocalTime DateTimeOffset.LocalDateTime TimeZoneInfo.Local "
            + "TimeProvider.GetUtcNow TimeProvider.GetLocalNow TimeProvider.GetTimestamp Environment.TickCount "
            + "Environment.TickCount64 Diagnostics.Stopwatch.GetTimestamp Diagnostics.Stopwatch.Elapsed "
            + "Diagnostics.Stopwatch.ElapsedMilliseconds Diagnostics.Stopwatch.ElapsedTicks"),
        (Rules.Randomness, "Guid.NewGuid Guid.CreateVersion7 Random.Shared IO.Path.GetRandomFileName "
            + "Security.Cryptography.RandomNumberGenerator"),
        (Rules.HashCode, "HashCode.Combine HashCode.ToHashCode"),
        (Rules.Concurrency, "Threading.Tasks.Task.Run Threading.Tasks.Task.Delay Threading.Tasks.Task.ContinueWith "
            + "Threading.Tasks.TaskFactory Threading.Tasks.Parallel Linq.ParallelEnumerable.AsParallel "
            + "Threading.ThreadPool Threading.Thread.Start Threading.Timer Timers.Timer"),
        (Rules.InputOutput, "IO.File IO.Directory IO.FileInfo IO.DirectoryInfo IO.FileStream Net.Dns "
            + "Net.Http.HttpClient Net.Http.Json.HttpClientJsonExtensions Net.Sockets.Socket Net.Sockets.TcpClient "
            + "Net.Sockets.UdpClient Net.Mail.SmtpClient Diagnostics.Process Console.ReadLine Environment"),
        (Rules.Culture, "Globalization.CultureInfo.CurrentCulture Globalization.CultureInfo.CurrentUICulture "
            + "StringComparer.CurrentCulture StringComparer.CurrentCultureIgnoreCase StringComparison.CurrentCulture "
            + "StringComparison.CurrentCultureIgnoreCase"),
        (null, "Environment.NewLine Environment.FailFast Net.Http.HttpClient..ctor"),
    }.SelectMany(static row => row.Item2.Split(' ').Select(name => (Name: $"System.{name}", Rule: row.Item1)))
        .ToDictionary(static entry => entry.Name, static entry => entry.Rule);

    internal static DiagnosticDescriptor? RuleFor(IOperation step, CommandCode code)
    {
        ISymbol? member = step is ILocalReferenceOperation or IParameterReferenceOperation ? null : step.Symbol();
        if (member is not null && (Known.TryGetValue(member.FullName(), out DiagnosticDescriptor? rule)
            || Known.TryGetValue(member.ContainingType.FullName(), out rule)))
        {
            return rule;
        }

        // The text of an exception changes no state.
        return IsRandom(step, code) ? Rules.Randomness
            : UsesZone(step) ? Rules.Clock
            : code.Machine.IsGenerated && SortsByCulture(step) ? Rules.Culture
            : IsSetting(member) ? Rules.InputOutput
            : IsUnstableHash(step, code.Project) ? Rules.HashCode
            : UsesCulture(step) && !new ExceptionText(code).IsOnlyUse(step) ? Rules.Culture
            : null;
    }

    /// <summary>A seeded generator is deterministic, unless it outlives the command: no snapshot stores it.</summary>
    private static bool IsRandom(IOperation step, CommandCode code) => step switch
    {
        IObjectCreationOperation { Arguments.Length: 0, Parent: not ISymbolInitializerOperation } =>
            step.Type.FullName() is "System.Random",
        IInvocationOperation call when call.TargetMethod.IsIn("System.Random") =>
            code.Origins.Of(call.Instance) is { } origin && Origins.IsShared(origin) && code.Project.Declares(origin),
        _ => false,
    };

    /// <summary>A DateTime without a kind counts as local when it becomes a DateTimeOffset.</summary>
    private static bool UsesZone(IOperation step) =>
        step.Type.WithoutNullable()?.Name is "DateTimeOffset" && step switch
        {
            IConversionOperation { OperatorMethod: not null } conversion => HasNoKind(conversion.Operand),
            IObjectCreationOperation { Arguments.Length: 1 } => HasNoKind(step.Argument(0)),
            _ => false,
        };

    private static bool HasNoKind(IOperation? time) => time?.Type?.Name is "DateTime" && time.Symbol().FullName() switch
    {
        "System.DateTimeOffset.Date" or "System.DateTimeOffset.DateTime" => true,
        "System.DateOnly.ToDateTime" or "System.DateTime..ctor" =>
            !time.Descendants().Any(static it => it.Type?.Name is "DateTimeKind"),
        _ => time.Symbol() is { IsStatic: false } && HasNoKind(time.Receiver()),
    };

    private static bool SortsByCulture(IOperation step) =>
        step.Type is INamedTypeSymbol { Arity: > 0 } type && type.Name.Contains("Sorted")
        && type.TypeArguments[0].SpecialType is SpecialType.System_String
        && (step is IObjectCreationOperation or ICollectionExpressionOperation
            || (step.Symbol()?.Name is "Empty" or "Create" && step.Parent is not IInvocationOperation))
        && !step.ChildOperations.Any(static it => it is IArgumentOperation { Parameter.Type.Name: "IComparer" });

    private static bool IsSetting(ISymbol? member) =>
        member?.Name is "Value" or "CurrentValue" or "Get" or "GetValue" or "this[]"
        && (member.IsIn("Microsoft.Extensions.Options") || member.IsIn("Microsoft.Extensions.Configuration"));

    private static bool IsUnstableHash(IOperation step, Project project)
    {
        if (step is not IInvocationOperation { TargetMethod.Name: "GetHashCode" } call)
        {
            return false;
        }

        ITypeSymbol? type = (call.Argument(0) ?? call.Receiver())?.Type;
        return !type.HasStableHash() && project.BodyOf(type?.GetMembers("GetHashCode").FirstOrDefault()) is not
            IMethodBodyOperation;
    }

    private static bool UsesCulture(IOperation step) => step switch
    {
        IInterpolationOperation { Parent.Parent: not IConversionOperation { Type.Name: "FormattableString" } } hole =>
            IsLocalized(hole.Expression.WithoutConversions()?.Type, hole.FormatString),
        IBinaryOperation { OperatorKind: BinaryOperatorKind.Add, Type.SpecialType: SpecialType.System_String } sum =>
            sum.ChildOperations.Any(static part => IsLocalized(part.WithoutConversions()?.Type, null)),
        IInvocationOperation call when !call.TargetMethod.Parameters.Any(static parameter =>
            parameter.Type.Name is "IFormatProvider" or "CultureInfo" or "StringComparison") =>
            UsesCulture(call) || SortKeyOf(call.TargetMethod)?.SpecialType is SpecialType.System_String,
        _ => false,
    };

    private static bool UsesCulture(IInvocationOperation call) => call.TargetMethod switch
    {
        { Name: "Parse" or "TryParse" } => IsLocalized(call.TargetMethod.ContainingType, null),
        { Name: "ToString" } => IsLocalized(call.Receiver()?.Type, call.Argument(0)),
        { Name: "ToUpper" or "ToLower" or "Compare" or "CompareTo" } => call.TargetMethod.IsIn("System.String"),
        { ContainingType.Name: "Convert" } =>
            call.Argument(0)?.Type?.SpecialType is SpecialType.System_String && IsLocalized(call.Type, null),
        _ => false,
    };

    /// <summary>The type that a library method sorts by, if it uses the default comparer.</summary>
    private static ITypeSymbol? SortKeyOf(IMethodSymbol method) =>
        method.Name is "Sort" or "Order" or "OrderDescending" or "OrderBy" or "OrderByDescending" or "ThenBy"
            or "ThenByDescending"
        && method.IsIn("System") && !method.Parameters.Any(static each => each.Type.Name is "IComparer" or "Comparison")
            ? (method.Name is "Sort" ? method.TypeArguments.FirstOrDefault() : method.TypeArguments.LastOrDefault())
                ?? method.ContainingType.ItemType()
            : null;

    /// <summary>Integers are left out, because only their minus sign differs, and in few cultures.</summary>
    private static bool IsLocalized(ITypeSymbol? type, IOperation? format) => type.WithoutNullable().FullName() switch
    {
        "System.Decimal" or "System.Double" or "System.Single" => true,
        "System.DateTime" or "System.DateTimeOffset" or "System.DateOnly" or "System.TimeOnly" =>
            format?.ConstantValue.Value is not ("O" or "o" or "R" or "r" or "s" or "u"),
        _ => false,
    };
}
