using System;
using System.Linq;
using System.Reflection.Metadata;
using Microsoft.CodeAnalysis;

namespace CoreEngine.Analyzers.Generation;

/// <summary>Recognizes the instructions that the compiler emits for a constant or an empty collection.</summary>
internal static class CompiledConstants
{
    /// <returns>An expression, or null if the instructions may give anything else.</returns>
    internal static string? Of(Instruction[] steps, ITypeSymbol declared)
    {
        ITypeSymbol type = declared.WithoutNullable()!.WithNullableAnnotation(NullableAnnotation.NotAnnotated);
        Instruction? last = steps.LastOrDefault();
        Instruction[] operands = [.. steps.Take(steps.Length - 1)];
        return last switch
        {
            null => null,
            { Code: ILOpCode.Newobj, Owner: "System.Nullable" } => Of(operands, type),
            { Owner: "System.Decimal" } and ({ Code: ILOpCode.Newobj } or { Called: "op_Implicit" }) =>
                DecimalOf(operands),
            { Code: ILOpCode.Conv_r4 or ILOpCode.Conv_r8 } when steps.Length == 2 && steps[0].Integer >= 0 =>
                ScalarOf(steps[0], type),
            { Code: ILOpCode.Ldnull } when steps.Length == 1 => Initializers.DefaultOf(declared),
            _ => (steps.Length == 1 ? ScalarOf(last, type) : null) ?? EmptyOf(operands, last, type),
        };
    }

    private static string? ScalarOf(Instruction load, ITypeSymbol type) => load switch
    {
        { Integer: { } number } when type.SpecialType == SpecialType.System_Boolean => Code.Of(number != 0),
        { Integer: { } number } => FormattableString.Invariant($"unchecked(({Code.Of(type)})({number}L))"),
        { Code: ILOpCode.Ldstr or ILOpCode.Ldc_r4 or ILOpCode.Ldc_r8 } => Code.Constant(load.Operand, type),
        { Code: ILOpCode.Ldsfld, Operand: string name } when type.IsIn("System") && load.Owner == type.FullName()
            && type.GetMembers(name).FirstOrDefault() is IFieldSymbol { DeclaredAccessibility: Accessibility.Public }
                and ({ IsReadOnly: true } or { IsConst: true }) => $"{Code.Of(type)}.{name}",
        _ => null,
    };

    /// <summary>One operand with its high bit set could be signed or unsigned.</summary>
    private static string? DecimalOf(Instruction[] operands)
    {
        long[] parts = [.. operands.Select(static it => it.Integer).OfType<long>()];
        return parts.Length != operands.Length ? null
            : parts.Length == 1 && parts[0] >= 0 ? FormattableString.Invariant($"{parts[0]}m")
            : parts.Length == 5 ? FormattableString.Invariant(
                $"new decimal({parts[0]}, {parts[1]}, {parts[2]}, {Code.Of(parts[3] != 0)}, {parts[4]})")
            : null;
    }

    private static string? EmptyOf(Instruction[] operands, Instruction last, ITypeSymbol type)
    {
        if (CollectionKind.Of(type) is not { } kind)
        {
            return null;
        }

        bool isInterface = type.TypeKind == TypeKind.Interface;
        string built = isInterface ? $"System.Collections.Generic.{kind.Concrete}" : type.FullName();
        bool isEmpty = operands.Length switch
        {
            0 => last is { Called: "Empty", Owner: "System.Array" or "System.Linq.Enumerable" }
                || (last.Code == ILOpCode.Newobj && last.Owner == built),
            1 => operands[0].Integer == 0 && last.Code == ILOpCode.Newarr,

            // An immutable collection's [] passes a default span to its builder.
            3 => operands[1] is { Code: ILOpCode.Initobj, Owner: "System.ReadOnlySpan" }
                && last.Called is "Create" && last.Owner == built,
            _ => false,
        };
        return !isEmpty ? null
            : isInterface
                ? $"new global::{built}<{Code.List(((INamedTypeSymbol)type).TypeArguments.Select(Code.Of))}>()"
            : last.Code == ILOpCode.Newobj ? "new()"
            : "[]";
    }
}
