using System.Collections.Generic;
using System.Linq;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.CSharp.Syntax;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Writes the code for what only the running program can see or name.</summary>
/// <remarks>Each type is a constant in that code, so trimming and NativeAOT keep its fields.</remarks>
internal sealed class ReflectionWriter(Unit unit, CodecWriter codecs)
{
    internal const string AddGeneratedFields = "AddGeneratedFields";

    private const string Flags = "global::System.Reflection.BindingFlags";

    private readonly Dictionary<ISymbol, (string Type, string Codec)> _standIns = new(Symbols.Comparer);

    /// <summary>Another generator may add fields or an interface, which this one cannot see.</summary>
    internal static bool MayBeCompleted(ITypeSymbol type) =>
        type.GetAttributes().Any(static it => !it.AttributeClass.IsIn("CoreEngine"))
        && type.DeclaringSyntaxReferences.Any(static it => it.GetSyntax() is TypeDeclarationSyntax declaration
            && declaration.Modifiers.Any(SyntaxKind.PartialKeyword));

    /// <summary>Whether a field holds a library's internal struct, as NodaTime's LocalDate does.</summary>
    internal bool IsHidden(StoredField field) => field.Type is INamedTypeSymbol
    { TypeKind: TypeKind.Struct, IsGenericType: false } type && unit.Project.IsLibrary(type) && !unit.CanUse(type);

    /// <summary>Makes the start fail if a library's class has other fields than it had in this build.</summary>
    internal void RequireFields(INamedTypeSymbol level, string codec) => codecs.AddStatement(
        $"{Code.Model}.RequireFields({codec}, {TypeOf(level)}, {TypeOf(level.BaseType!)}, ["
        + Code.List(StoredField.DeclaredIn(level).Where(static it => !it.IsStackTrace).Select(it =>
            $"({Code.Of(it.Field.Name)}, {(unit.CanUse(it.Type) || IsHidden(it) ? TypeOf(it.Type) : "null")})"))
        + "]);");

    /// <summary>Only a partial type can have fields from another source generator.</summary>
    internal void Complete(INamedTypeSymbol level, string codec, bool isReadOnly, bool isMachine)
    {
        if (level.DeclaringSyntaxReferences[0].GetSyntax() is not TypeDeclarationSyntax declaration
            || !declaration.Modifiers.Any(SyntaxKind.PartialKeyword))
        {
            return;
        }

        // Generated code may be the only user of a parameter, or implement a property. Their fields then appear.
        IEnumerable<string> known =
        [
            .. level.GetMembers().Where(static it => it is IFieldSymbol or IEventSymbol && !it.IsStatic)
                .Select(static it => it.Name),
            .. level.GetMembers().OfType<IPropertySymbol>().Where(static it => it.IsMarked("NotStored"))
                .Select(static it => StoredField.BackingOf(it.Name)),
            .. level.InstanceConstructors.SelectMany(static it => it.Parameters)
                .Where(static it => it.IsMarked("NotStored")).Select(static it => $"<{it.Name}>P"),
        ];
        codecs.AddStatement(
            $"{Code.Model}.{AddGeneratedFields}({codec}, {TypeOf(level)}, "
            + $"{(isMachine ? "null" : TypeOf(level.BaseType!))}, [{Code.List(known.Distinct().Select(Code.Of))}], "
            + $"{Code.Of(isReadOnly)});");
    }

    /// <summary>Adds a field that has, or is in, a struct that generated code cannot name.</summary>
    /// <param name="isStandIn">The owner holds such a struct in a box.</param>
    internal void AddField((string Type, string Codec) owner, StoredField field, bool isStandIn)
    {
        string info = codecs.AddMember(name => $"private static readonly global::System.Reflection.FieldInfo {name} = "
            + $"{TypeOf(field.Field.ContainingType)}.GetField({Code.Of(field.Field.Name)}, "
            + $"{Flags}.Instance | {Flags}.Public | {Flags}.NonPublic);");
        bool isHidden = IsHidden(field);
        (string Type, string Codec) value = isHidden
            ? StandInOf((INamedTypeSymbol)field.Type, field.Declared)
            : (Code.Of(field.Type), codecs.Of(field.Type, field.Declared));
        string box = isStandIn ? "it.Box" : "it";
        codecs.Objects.AddField(
            owner,
            (field.Name, field.Declared),
            value,
            isHidden ? $"new({info}.GetValue({box}))" : $"({value.Type}){info}.GetValue({box})",
            $"{{ object box = {box}; {info}.SetValue(box, {(isHidden ? "value.Box" : "value")}); "
                + $"return {(isStandIn ? "it" : $"({owner.Type})box")}; }}",
            null);
    }

    private static string MetadataNameOf(INamedTypeSymbol type) =>
        type.ContainingType is { } outer ? $"{MetadataNameOf(outer)}+{type.MetadataName}" : type.FullName();

    private string TypeOf(ITypeSymbol type) => unit.CanUse(type) || type is not INamedTypeSymbol hidden
        ? $"typeof({type.ToDisplayString(SymbolDisplayFormat.FullyQualifiedFormat)})"
        : $"global::System.Type.GetType({Code.Of($"{MetadataNameOf(hidden)}, {type.ContainingAssembly.Name}")}, true)";

    private (string Type, string Codec) StandInOf(INamedTypeSymbol type, ISymbol member)
    {
        if (_standIns.TryGetValue(type, out (string Type, string Codec) standIn))
        {
            return standIn;
        }

        string name = $"Boxed{_standIns.Count}{type.Name}";
        _ = codecs.AddMember(_ => $"internal readonly record struct {name}(object Box);");
        string create =
            $"static () => new({Code.CompilerServices}.RuntimeHelpers.GetUninitializedObject({TypeOf(type)}))";
        _standIns[type] = standIn =
            (name, codecs.Declare(name, $"{Code.Model}.Object<{name}>({create}, hasIdentity: false)", out _));
        if (codecs.Objects.FindObstacle(type) is { } obstacle)
        {
            _ = unit.CannotStore(member, obstacle);
            return standIn;
        }

        StoredField[] fields = [.. StoredField.DeclaredIn(type)];
        unit.RequireDistinct(fields.Select(static it => (it.Name, it.Declared)));
        foreach (StoredField field in fields)
        {
            AddField(standIn, field, isStandIn: true);
        }

        RequireFields(type, standIn.Codec);
        return standIn;
    }
}
