using System.Collections.Generic;
using System.Linq;
using System.Security;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Writes one method's typed calls, as extensions of IGroup.</summary>
internal sealed class CallWriter(INamedTypeSymbol machine, MethodModel method)
{
    private const string ValueTask = "global::System.Threading.Tasks.ValueTask";

    private string Token => Unused("cancellationToken");

    private string TokenParameter => $"global::System.Threading.CancellationToken {Token}";

    internal IEnumerable<string> Write() => method.IsQuery ? WriteQuery() : WriteCommand();

    private string[] WriteCommand()
    {
        string head = $"{ValueTask}<global::CoreEngine.CommandResult<{method.Result}>> {method.Symbol.Name}Async";
        (string key, string session) = (Unused("idempotencyKey"), Unused("session"));
        return
        [
            Call(head, $"global::CoreEngine.IdempotencyKey? {key} = null, {TokenParameter} = default", "Command",
                $"{key}, null, ", keepsDefaults: true),
            Call(head, TokenParameter, "Command", "null, null, "),
            Call(head, $"global::CoreEngine.Session {session}, {TokenParameter} = default", "Command",
                $"null, {session} ?? throw new global::System.ArgumentNullException(nameof({session})), "),
        ];
    }

    private string[] WriteQuery()
    {
        string head = $"{ValueTask}<global::CoreEngine.QueryResult<{method.Result}>> {method.Symbol.Name}Async";
        string level = Unused("readLevel");
        return
        [
            Call(head, $"global::CoreEngine.Read {level} = default, {TokenParameter} = default", "Query", $"{level}, ",
                keepsDefaults: true),
            Call(head, TokenParameter, "Query", "default, "),
            Call($"{Code.Generic}.IAsyncEnumerable<{method.Result}> Watch{method.Symbol.Name}Async",
                $"{TokenParameter} = default", "LiveQuery", "", keepsDefaults: true),
        ];
    }

    /// <param name="keepsDefaults">False if a required parameter follows the method's own.</param>
    private string Call(string head, string added, string kind, string passed, bool keepsDefaults = false)
    {
        string group = Unused("group");
        IEnumerable<string> own = method.Parameters.Select((it, at) =>
            keepsDefaults && method.Parameters.Skip(at).All(static later => later.HasExplicitDefaultValue)
                ? $"{Code.Of(it.Type)} @{it.Name} = {Code.Constant(it.ExplicitDefaultValue, it.Type)}"
                : $"{Code.Of(it.Type)} @{it.Name}");
        string parameters = Code.List([$"this global::CoreEngine.IGroup<{Code.Of(machine)}> {group}", .. own, added]);
        return $"/// <inheritdoc cref=\"{SecurityElement.Escape(method.Symbol.GetDocumentationCommentId())}\"/>\n"
            + $"{method.Access} static {head}({parameters}) =>\n"
            + $"    {group}.Invoke{kind}Async({Code.Of(machine)}.Methods.@{method.Symbol.Name}, "
            + $"new({Code.List(method.Parameters.Select(static it => $"@{it.Name}"))}), {passed}{Token});";
    }

    private string Unused(string name) => method.Parameters.Any(it => it.Name == name) ? Unused($"{name}_") : name;
}
