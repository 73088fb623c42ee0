using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>What an alarm adds to a command: its due time, and the table if each row has one.</summary>
internal sealed class AlarmModel(Unit unit, MethodModel method)
{
    private readonly string? _due =
        method.Symbol.Attribute("Alarm")?.ConstructorArguments.FirstOrDefault().Value as string;

    private readonly string? _table = TableOf(method.Symbol);

    private ISymbol? Table => MemberOf(unit.Type, _table);

    /// <summary>The types of the table's keys and rows, or none.</summary>
    private ITypeSymbol[] Types =>
        TypeOf(Table) is INamedTypeSymbol type && type.FullName() is "CoreEngine.Table" && !Table!.IsMarked("NotStored")
            ? [.. type.TypeArguments]
            : [];

    /// <summary>A row may be null.</summary>
    private string RowDue =>
        $"row{(Types[1].IsValueType && Types[1].Is(Types[1].WithoutNullable()) ? "" : "?")}.@{_due}";

    internal static string? TableOf(ISymbol method) => method.Attribute("Alarm").Argument("Table").Value as string;

    internal (bool, string)[] Rules() => _table is null ? RulesOfClass() : RulesOfRow();

    /// <summary>The statement that declares it to the model.</summary>
    internal string Declare(bool isTransactional)
    {
        string call = $"Methods.@{method.Symbol.Name}";
        return _table is not null ? $"model.AddRowAlarm({call}, this.@{_table}, static key => "
                + $"new Methods.{method.Symbol.Name}Arguments(key), static row => {RowDue});"
            : isTransactional ? $"model.AddClassAlarm({call}, static it => (({Code.Of(unit.Type)})it).@{_due});"
            : $"model.AddAlarm({call}, () => this.@{_due});";
    }

    /// <summary>Makes the call if the alarm is due. With a table, it declares the variable <c>row</c>.</summary>
    internal string Guard(string machine, string? key, string call) =>
        $"{IfDue(machine, key, call)} else {Code.Model}.RejectAlarm(machine);";

    /// <remarks>A row that stays due would be run again, so its run must change nothing.</remarks>
    private string IfDue(string machine, string? key, string call) => _table is null
        ? $"if ({machine}.@{_due} <= context.Time) {call};"
        : $"if ({machine}.@{_table}.TryGetValue({key}, out var row) && {RowDue} <= context.Time) "
            + $"{{ var due = {RowDue}; {call}; "
            + $"if ({machine}.@{_table}.TryGetValue({key}, out row) && {RowDue} <= due) "
            + "throw new global::CoreEngine.CommandRejectedException("
            + "\"Its method must move the due time on, or clear it.\"); }";

    private static ISymbol? MemberOf(ITypeSymbol? type, string? name) =>
        type.SelfAndBases().Concat(type?.TypeKind == TypeKind.Interface ? type.AllInterfaces : [])
            .SelectMany(it => it.GetMembers(name ?? "")).FirstOrDefault();

    private static ITypeSymbol? TypeOf(ISymbol? member) => member switch
    {
        IPropertySymbol { IsStatic: false, GetMethod: not null } property => property.Type,
        IFieldSymbol { IsStatic: false } field => field.Type,
        _ => null,
    };

    private static bool IsTime(ISymbol? member) =>
        TypeOf(member).WithoutNullable().FullName() is "System.DateTimeOffset";

    private bool CanRead(ISymbol? member) =>
        member is null || unit.CanUse((member as IPropertySymbol)?.GetMethod ?? member);

    private (bool, string)[] RulesOfClass() =>
    [
        (method.Symbol.ReturnsVoid && method.Parameters.Length == 0,
            "is an alarm, which takes only a CommandContext and is void. For one of each row, set Table in [Alarm]."),
        (IsTime(MemberOf(unit.Type, _due)),
            "must name an instance property or field of type DateTimeOffset? in [Alarm]."),
        (CanRead(method.Symbol) && CanRead(MemberOf(unit.Type, _due)),
            "and its due time must be protected in a base class."),
    ];

    private (bool, string)[] RulesOfRow()
    {
        ISymbol? due = MemberOf(Types.LastOrDefault().WithoutNullable(), _due);
        List<IParameterSymbol> given = [.. method.Symbol.Parameters.Where(static it => !MethodModel.IsContext(it))];
        return
        [
            (Types.Length > 0, "must name a Table field of its class as the Table of [Alarm]."),
            (method.Symbol.ReturnsVoid && given.Count == Types.Length && given.Zip(Types, Fits).All(static it => it),
                $"is an alarm of each row, so it is void and takes ({Code.List(Types.Select(static it => $"{it}"))}): "
                + "the key and the row. It may also take a CommandContext."),
            (IsTime(due), "must name a property or field of the row in [Alarm], of type DateTimeOffset?."),
            (CanRead(due), "cannot read the row's due time. Make that member public."),
            (CanRead(method.Symbol) && CanRead(Table), "and its table must be protected in a base class."),
        ];

        static bool Fits(IParameterSymbol parameter, ITypeSymbol type) =>
            parameter.RefKind is RefKind.None or RefKind.In && parameter.Type.Is(type);
    }
}
